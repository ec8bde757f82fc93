import { useState } from "preact/hooks";
import { Checkbox } from "../ui/Checkbox";
import { FilterBox } from "../ui/FilterBox";
import { matches } from "../ui/text";

interface Props {
  label: string;
  names: string[];
  chosen: string[];
  /** Shows the order in which the names were selected. */
  ordered?: boolean;
  onChange: (chosen: string[]) => void;
}

/** A longer list gets a filter. */
const maxOffered = 16;

/** Selects any number of names. */
export function NamePicker({ label, names, chosen, ordered, onChange }: Props) {
  const [filter, setFilter] = useState("");
  const found = names.filter((name) => matches(filter, name));
  const offered = new Set([...found.slice(0, maxOffered), ...chosen]);
  const shown = [...new Set([...names, ...chosen])].filter((name) => offered.has(name));
  const hidden = found.filter((name) => !offered.has(name)).length;
  return (
    <fieldset class="picker">
      <legend>{label}</legend>
      {(names.length > maxOffered || filter) && (
        <div class="row">
          <FilterBox label="Find by name" value={filter} onInput={setFilter} />
        </div>
      )}
      {shown.map((name) => (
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
      {hidden > 0 && <small>Type a name to find the other {hidden.toLocaleString("en")}.</small>}
      {filter && found.length === 0 && <small>No name matches.</small>}
    </fieldset>
  );
}
