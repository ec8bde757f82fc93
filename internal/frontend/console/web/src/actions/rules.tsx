import { ListPlus, Pencil, Plus, Trash2 } from "lucide-preact";
import { api, byId, callTagged } from "../api/client";
import { changedFields, checkAndWrite, stillAs } from "../api/edit";
import { JoinRuleDialog } from "../dialogs/JoinRuleDialog";
import { RuleDialog } from "../dialogs/RuleDialog";
import { ruleTypes, type Rule } from "../parts/ruleTypes";
import { change } from "../state/change";
import { openDialog } from "../state/dialog";
import { FormDialog } from "../ui/FormDialog";
import { listNames } from "../ui/text";
import { allowed, type Action } from "./action";

export function createRule(groups: string[] = []): Action {
  const rule: Rule = { name: "", type: "DifferentNode", enabled: true, soft: false, groups };
  const save = (body: Rule) => change(api.POST("/affinity-rules", { body }));
  return {
    label: "Create rule",
    icon: Plus,
    run: () => openDialog(<RuleDialog rule={rule} save={save} />),
  };
}

export const joinRule = (group: string): Action => ({
  label: "Add to a rule",
  icon: ListPlus,
  run: () => openDialog(<JoinRuleDialog group={group} />),
});

export function ruleActions(rule: Rule) {
  const { name, groups } = rule;
  const path = "/affinity-rules/{id}";
  const checked = (fields: Partial<Rule>, write: (etag?: string) => Promise<unknown>) =>
    checkAndWrite(callTagged(api.GET(path, byId(name))), stillAs(rule, fields), write);

  async function save(edited: Rule) {
    const body = changedFields(rule, edited);
    if (Object.keys(body).length === 0) return;
    await checked(body, (etag) => change(api.PATCH(path, { ...byId(name, etag), body })));
  }

  const remove = () => checked({ groups }, (etag) => change(api.DELETE(path, byId(name, etag))));
  const confirmDelete = () =>
    openDialog(
      <FormDialog title={`Delete ${name}`} confirm="Delete" danger onSubmit={remove}>
        <p>This deletes the rule, and none of its groups.</p>
        {groups.length > 0 && (
          <p>
            It will no longer keep these groups {ruleTypes[rule.type].toLowerCase()}:{" "}
            {listNames(groups)}.
          </p>
        )}
      </FormDialog>,
    );
  return allowed([
    { label: "Edit", icon: Pencil, run: () => openDialog(<RuleDialog rule={rule} save={save} />) },
    { label: "Delete", icon: Trash2, danger: true, run: confirmDelete },
  ]);
}
