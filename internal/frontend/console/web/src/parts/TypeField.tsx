import { useState } from "preact/hooks";
import type { ResourceType } from "../api/types";
import { resourceTypes } from "../state/cluster";
import { Field } from "../ui/Field";
import { FilterBox } from "../ui/FilterBox";
import { count, matches } from "../ui/text";
import { essentials } from "./propertyRules";

interface Props {
  type: string;
  /** Offers whole applications first, the empty type for no resource, and no fence agents. */
  forRole?: boolean;
  onChange: (type: string) => void;
}

const hints: Record<string, string> = {
  "Generic Application": "Program (Generic Application)",
  "Generic Service": "systemd unit (Generic Service)",
  "Generic Script": "Script (Generic Script)",
  PostgreSQL: "Database (PostgreSQL)",
};

/** The types for which the dialog of a role creates all that they need. */
const applications = [
  "Container",
  "File Server",
  "Generic Application",
  "Generic Script",
  "Generic Service",
  "PostgreSQL",
  "Virtual Machine",
];

const fenceAgents = "Fence agents";

/** Reports whether resources of a type come from a dialog of their own. */
const isManaged = (name: string) =>
  name.endsWith(" Witness") || ["OCF Promotion", "PostgreSQL", "Replicated Disk"].includes(name);

/** Returns the title under which a type is offered, or "" if it is not. */
function sectionOf({ name, available }: ResourceType, forRole?: boolean) {
  if (forRole && applications.includes(name)) return "Applications";
  if (!available || isManaged(name)) return "";
  if (name.startsWith("stonith:")) return forRole ? "" : fenceAgents;
  if (name.startsWith("ocf:")) return "OCF agents";
  return !forRole && Object.hasOwn(essentials, name) ? "Common" : "Other";
}

const titles = ["Applications", "Common", "Other", "OCF agents", fenceAgents];

export function TypeField({ type, forRole, onChange }: Props) {
  const [filter, setFilter] = useState("");
  const offered = resourceTypes.all.filter((t) => sectionOf(t, forRole));
  const find = (text: string) => offered.filter((t) => matches(text, t.name, hints[t.name]));
  const found = find(filter);

  function search(text: string) {
    setFilter(text);
    const [only, ...others] = find(text);
    if (only?.available && others.length === 0 && only.name !== type) onChange(only.name);
  }

  const section = (title: string) => {
    const types = offered.filter(
      (t) => sectionOf(t, forRole) === title && (t.name === type || found.includes(t)),
    );
    return (
      types.length > 0 && (
        <optgroup key={title} label={title}>
          {types.map(({ name, available }) => (
            <option key={name} value={name} disabled={!available}>
              {hints[name] ?? name}
              {!available && " (not installed on any node)"}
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
