import { groupsOn, nodes } from "../state/cluster";
import { Field } from "../ui/Field";
import { Select } from "../ui/Select";
import { count } from "../ui/text";

interface Props {
  /** The name of a node, or empty if the cluster chooses. */
  value: string;
  except?: string;
  onChange: (node: string) => void;
}

/** Selects the target of a move. */
export function DestinationField({ except, ...choice }: Props) {
  const options = nodes.all
    .filter((n) => n.state === "Up" && n.name !== except)
    .map((n) => [n.name, `${n.name} (${count(groupsOn(n.name).length, "group")})`] as const);
  return (
    <Field
      label="Destination"
      help="A group is stopped first, so its clients are interrupted. A virtual machine migrates if it can."
    >
      {(control) => (
        <Select {...control} {...choice} options={[["", "Best available node"], ...options]} />
      )}
    </Field>
  );
}
