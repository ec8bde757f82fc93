import type { Signal } from "@preact/signals";
import { Field } from "./Field";
import { Select } from "./Select";

interface Props<V extends string> {
  label: string;
  help?: string;
  value: Signal<V>;
  /** The text for each value. */
  options: Record<V, string>;
}

export function SelectField<V extends string>({ label, help, value, options }: Props<V>) {
  return (
    <Field label={label} help={help}>
      {(control) => (
        <Select
          {...control}
          value={value.value}
          options={Object.entries(options) as [V, string][]}
          onChange={(chosen) => (value.value = chosen)}
        />
      )}
    </Field>
  );
}
