import { Pencil } from "lucide-preact";
import { createRule, joinRule } from "../actions/rules";
import { api, byId, call } from "../api/client";
import type { Group, Schemas } from "../api/types";
import { RelationsDialog } from "../dialogs/RelationsDialog";
import { openDialog } from "../state/dialog";
import { mayChange } from "../state/session";
import { useLoad } from "../state/useLoad";
import { ActionButton } from "../ui/ActionButton";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { GroupLinks } from "./GroupLinks";
import { RuleTable } from "./RuleTable";

const links = (names: string[]) => names.length > 0 && <GroupLinks names={[...new Set(names)]} />;

function describe(group: Group, relations: Schemas["GroupRelations"]) {
  const { rules } = relations;
  const edit = {
    label: "Edit dependencies",
    icon: Pencil,
    run: () => openDialog(<RelationsDialog group={group} seen={relations} />),
  };
  const facts = {
    "Starts after": links(relations.dependsOn) || (!relations.dependsOnSet && "No other group"),
    "Starts after the set": relations.dependsOnSet,
    "Runs on the node of": links(relations.follows),
    "Needs an instance of": relations.needsClones.join(", "),
    "Needed by": links(relations.neededBy.map((d) => d.group)) || "No other group",
    "Member of the set": relations.groupSet,
  };
  const ruleButtons = (
    <div class="row">
      <ActionButton action={joinRule(group.name)} />
      <ActionButton action={createRule([group.name])} />
    </div>
  );
  return (
    <>
      <Card
        title="Dependencies between groups"
        aside={mayChange.value && <ActionButton action={edit} />}
      >
        <Facts items={facts} />
      </Card>
      <Card title="Affinity rules" flush={rules.length > 0} aside={mayChange.value && ruleButtons}>
        {rules.length > 0 ? (
          <RuleTable rules={rules} />
        ) : (
          <p class="muted">The group is in no rule.</p>
        )}
      </Card>
    </>
  );
}

/** What ties a group to other groups. */
export function RelationCards({ group }: { group: Group }) {
  const loaded = useLoad(group.id, () => call(api.GET("/groups/{id}/relations", byId(group.id))));
  return <Await loaded={loaded}>{(relations) => describe(group, relations)}</Await>;
}
