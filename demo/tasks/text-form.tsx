import type { ComponentProps, ReactNode, SyntheticEvent } from 'react';

interface TextFormProps extends ComponentProps<'input'> {
  readonly label: string;
  /** Gets the text without the spaces around it. It is never empty. */
  readonly onText: (text: string) => void;
  /** Gets the field's text whenever it changes. */
  readonly onDraft?: (text: string) => void;
  /** Buttons behind the field. */
  readonly children?: ReactNode;
}

/** One line of text, which Enter submits. */
export function TextForm({ label, onText, onDraft, children, ...input }: TextFormProps) {
  const onSubmit = (event: SyntheticEvent<HTMLFormElement>): void => {
    event.preventDefault();
    const field = event.currentTarget.querySelector('input');
    if (!field) return;

    const text = field.value.trim();
    field.value = '';
    onDraft?.('');

    // `required` accepts spaces. Without them, the browser asks for a text in the user's language.
    if (text === '') field.reportValidity();
    else onText(text);
  };

  return (
    <form onSubmit={onSubmit}>
      <input
        aria-label={label}
        placeholder={label}
        required
        autoComplete="off"
        onChange={event => onDraft?.(event.target.value)}
        {...input}
      />
      {children}
    </form>
  );
}
