import { Checkbox } from "../ui/Checkbox";

interface Props {
  label: string;
  names: string[];
  chosen: string[];
  /** Shows the order in which the names were selected. */
  ordered?: boolean;
  onChange: (chosen: string[]) => void;
}

/** Selects any number of names. */
export function NamePicker({ label, names, chosen, ordered, onChange }: Props) {
  return (
    <fieldset class="picker">
      <legend>{label}</legend>
      {names.map((name) => (
        <Checkbox
          key={name}
          checked={chosen.includes(name)}
          onChange={(on) => onChange(on ? [...chosen, name] : chosen.filter((n) => n !== name))}
        >
          {name}
          {ordered && chosen.includes(name) && (
            <span class="tag busy">{chosen.indexOf(name) + 1}</span>
          )}
        </Checkbox>
      ))}
    </fieldset>
  );
}
