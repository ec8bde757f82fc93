import { resourceTypes } from "../state/cluster";
import { Field } from "../ui/Field";
import { essentials } from "./propertyRules";

interface Props {
  type: string;
  /** Offers the empty type, which stands for no resource. */
  optional?: boolean;
  onChange: (type: string) => void;
}

const hints: Record<string, string> = {
  "Generic Application": "Program (Generic Application)",
  "Generic Service": "systemd unit (Generic Service)",
  "Generic Script": "Script (Generic Script)",
};

const sectionOf = (name: string) =>
  Object.hasOwn(essentials, name) ? "Common" : name.startsWith("ocf:") ? "OCF agents" : "Other";

export function TypeField({ type, optional, onChange }: Props) {
  const section = (title: string) => {
    const types = resourceTypes.all.filter((t) => t.available && sectionOf(t.name) === title);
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
    <Field label="Type">
      {(control) => (
        <select {...control} value={type} onChange={(e) => onChange(e.currentTarget.value)}>
          {optional && <option value="">None: add resources later</option>}
          {["Common", "Other", "OCF agents"].map(section)}
        </select>
      )}
    </Field>
  );
}
