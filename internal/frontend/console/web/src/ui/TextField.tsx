import type { Signal } from "@preact/signals";
import { Field } from "./Field";

interface Props {
  label: string;
  help?: string;
  value: Signal<string>;
  placeholder?: string;
  required?: boolean;
  autofocus?: boolean;
  password?: boolean;
  autocomplete?: string;
}

export function TextField({ label, help, value, password, ...rest }: Props) {
  return (
    <Field label={label} help={help}>
      {(control) => (
        <input
          {...control}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          {...rest}
          {...(password ? { type: "password" } : { type: "text" })}
          value={value.value}
          onInput={(e) => (value.value = e.currentTarget.value)}
        />
      )}
    </Field>
  );
}
