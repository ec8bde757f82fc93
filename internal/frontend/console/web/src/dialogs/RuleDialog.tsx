import { useSignal } from "@preact/signals";
import { useState } from "preact/hooks";
import { NamePicker } from "../parts/NamePicker";
import { ruleTypes, type Rule } from "../parts/ruleTypes";
import { RuleWarning } from "../parts/RuleWarning";
import { countedGroups } from "../state/cluster";
import { Checkbox } from "../ui/Checkbox";
import { Field } from "../ui/Field";
import { FormDialog } from "../ui/FormDialog";
import { Select } from "../ui/Select";
import { TextField } from "../ui/TextField";

/** Edits an affinity rule. One without a name is new. */
export function RuleDialog({ rule, save }: { rule: Rule; save: (rule: Rule) => Promise<unknown> }) {
  const name = useSignal("");
  const [edited, setEdited] = useState(rule);
  const set = (change: Partial<Rule>) => setEdited({ ...edited, ...change });
  const types = Object.entries(ruleTypes) as [Rule["type"], string][];
  return (
    <FormDialog
      title={rule.name ? `Edit ${rule.name}` : "Create an affinity rule"}
      confirm={rule.name ? "Save" : "Create rule"}
      onSubmit={() => save({ ...edited, name: rule.name || name.value.trim() })}
    >
      {!rule.name && <TextField label="Name" value={name} required />}
      <Field
        label="Keep the groups"
        help={
          edited.type.endsWith("FaultDomain") &&
          "For a node in no site, its rack or chassis counts, or else the node alone."
        }
      >
        {(control) => (
          <Select
            {...control}
            value={edited.type}
            options={types}
            onChange={(type) => set({ type })}
          />
        )}
      </Field>
      <NamePicker
        label="Groups"
        names={countedGroups.value.map((g) => g.name)}
        chosen={edited.groups}
        onChange={(groups) => set({ groups })}
      />
      <Checkbox checked={edited.soft} onChange={(soft) => set({ soft })}>
        Soft: it guides placement, and moves no running group
      </Checkbox>
      <Checkbox checked={edited.enabled} onChange={(enabled) => set({ enabled })}>
        Enabled
      </Checkbox>
      <RuleWarning rule={edited} />
    </FormDialog>
  );
}
