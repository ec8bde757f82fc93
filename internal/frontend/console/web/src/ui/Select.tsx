import type { ControlProps } from "./Field";

interface Props<V extends string> extends Partial<ControlProps> {
  "aria-label"?: string;
  required?: boolean;
  value: V;
  /** Pairs of value and text. */
  options: (readonly [V, string])[];
  onChange: (value: V) => void;
}

export function Select<V extends string>({ options, onChange, ...rest }: Props<V>) {
  return (
    <select {...rest} onChange={(e) => onChange(e.currentTarget.value as V)}>
      {options.map(([value, text]) => (
        <option key={value} value={value}>
          {text}
        </option>
      ))}
    </select>
  );
}
