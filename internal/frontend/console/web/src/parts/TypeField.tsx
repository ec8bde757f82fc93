import { useState } from "preact/hooks";
import { resourceTypes } from "../state/cluster";
import { Field } from "../ui/Field";
import { FilterBox } from "../ui/FilterBox";
import { count, matches } from "../ui/text";
import { essentials } from "./propertyRules";

interface Props {
  type: string;
  /** Offers the empty type, which stands for no resource, and no fence agents. */
  forRole?: boolean;
  onChange: (type: string) => void;
}

const hints: Record<string, string> = {
  "Generic Application": "Program (Generic Application)",
  "Generic Service": "systemd unit (Generic Service)",
  "Generic Script": "Script (Generic Script)",
};

const fenceAgents = "Fence agents";

function sectionOf(name: string) {
  if (name.startsWith("stonith:")) return fenceAgents;
  if (name.startsWith("ocf:")) return "OCF agents";
  return Object.hasOwn(essentials, name) ? "Common" : "Other";
}

/** Reports whether resources of a type come from setting a witness or creating a clone. */
const isManaged = (name: string) => name.endsWith(" Witness") || name === "OCF Promotion";

export function TypeField({ type, forRole, onChange }: Props) {
  const [filter, setFilter] = useState("");
  const titles = ["Common", "Other", "OCF agents", ...(forRole ? [] : [fenceAgents])];
  const offered = resourceTypes.all.filter(
    (t) => t.available && !isManaged(t.name) && titles.includes(sectionOf(t.name)),
  );
  const find = (text: string) => offered.filter((t) => matches(text, t.name, hints[t.name]));
  const found = find(filter);

  function search(text: string) {
    setFilter(text);
    const [only, ...others] = find(text);
    if (only && others.length === 0 && only.name !== type) onChange(only.name);
  }

  const section = (title: string) => {
    const types = offered.filter(
      (t) => sectionOf(t.name) === title && (t.name === type || found.includes(t)),
    );
    return (
      types.length > 0 && (
        <optgroup key={title} label={title}>
          {types.map(({ name }) => (
            <option key={name} value={name}>
              {hints[name] ?? name}
            </option>
          ))}
        </optgroup>
      )
    );
  };
  return (
    <Field label="Type" help={filter && `${count(found.length, "type")} found`}>
      {(control) => (
        <>
          <select {...control} value={type} onChange={(e) => onChange(e.currentTarget.value)}>
            {forRole && <option value="">None: add resources later</option>}
            {titles.map(section)}
          </select>
          <FilterBox label="Search the list" value={filter} onInput={search} />
        </>
      )}
    </Field>
  );
}
