import { useState } from "preact/hooks";
import { api, byId, call } from "../api/client";
import { ruleTypes } from "../parts/ruleTypes";
import { RuleWarning } from "../parts/RuleWarning";
import { change } from "../state/change";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { Field } from "../ui/Field";
import { FormDialog } from "../ui/FormDialog";
import { Select } from "../ui/Select";
import { listNames } from "../ui/text";

/** Adds a group to an existing affinity rule. */
export function JoinRuleDialog({ group }: { group: string }) {
  const [name, setName] = useState("");
  const loaded = useLoad("rules", () => call(api.GET("/affinity-rules")));
  const others = loaded.data?.filter((r) => !r.groups.includes(group)) ?? [];
  const rule = others.find((r) => r.name === name);
  const body = { addGroups: [group] };
  const save = () => change(api.PATCH("/affinity-rules/{id}", { ...byId(name), body }));
  const field = (
    <Field
      label="Rule"
      help={rule && `${ruleTypes[rule.type]}: ${listNames([group, ...rule.groups])}`}
    >
      {(control) => (
        <Select
          {...control}
          value={name}
          options={[["", "Choose one"], ...others.map((r) => [r.name, r.name] as const)]}
          onChange={setName}
        />
      )}
    </Field>
  );
  return (
    <FormDialog title={`Add ${group} to a rule`} confirm="Add" disabled={!rule} onSubmit={save}>
      <Await loaded={loaded}>
        {() => (others.length > 0 ? field : <p>There is no rule that lacks this group.</p>)}
      </Await>
      {rule && <RuleWarning rule={{ ...rule, groups: [...rule.groups, group] }} />}
    </FormDialog>
  );
}
