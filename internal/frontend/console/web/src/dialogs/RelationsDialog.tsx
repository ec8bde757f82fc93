import { useState } from "preact/hooks";
import { api, byId, call, callTagged } from "../api/client";
import { changedFields, checkAndWrite, stillAs } from "../api/edit";
import type { Group, Schemas } from "../api/types";
import { NamePicker } from "../parts/NamePicker";
import { change } from "../state/change";
import { countedGroups, resources } from "../state/cluster";
import { useLoad } from "../state/useLoad";
import { Await } from "../ui/Await";
import { Field } from "../ui/Field";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { Select } from "../ui/Select";

/** Edits what a group needs of other groups. */
export function RelationsDialog({
  group,
  seen,
}: {
  group: Group;
  seen: Schemas["GroupRelations"];
}) {
  const [edited, setEdited] = useState(seen);
  const sets = useLoad("sets", () => call(api.GET("/group-sets")));
  const body = changedFields(seen, edited);
  const others = countedGroups.value.filter((g) => g.id !== group.id).map((g) => g.name);
  const clones = [...new Set(resources.all.flatMap((r) => r.clone ?? []))];
  const isInstance = resources.each(group.resources).some((r) => r.clone);

  const save = () =>
    checkAndWrite(
      callTagged(api.GET("/groups/{id}/relations", byId(group.id))),
      stillAs(seen, body),
      (etag) => change(api.PATCH("/groups/{id}", { ...byId(group.id, etag), body })),
    );

  const picker = (label: string, field: "dependsOn" | "follows" | "needsClones", names: string[]) =>
    names.length + seen[field].length > 0 && (
      <NamePicker
        label={label}
        names={names}
        chosen={edited[field]}
        onChange={(chosen) => setEdited({ ...edited, [field]: chosen })}
      />
    );

  const setField = (list: Schemas["GroupSet"][]) =>
    list.length > 0 && (
      <Field label="Starts after the set">
        {(control) => (
          <Select
            {...control}
            value={edited.dependsOnSet}
            options={[["", "None"], ...list.map((s) => [s.name, s.name] as const)]}
            onChange={(dependsOnSet) => setEdited({ ...edited, dependsOnSet })}
          />
        )}
      </Field>
    );

  return (
    <FormDialog
      title={`Dependencies of ${group.name}`}
      confirm="Save"
      disabled={Object.keys(body).length === 0}
      onSubmit={save}
    >
      {picker("Starts after all of", "dependsOn", others)}
      <Await loaded={sets}>{setField}</Await>
      {!isInstance && (
        <details open={seen.follows.length + seen.needsClones.length > 0}>
          <summary>On its own node</summary>
          <div class="stack">
            {picker("Runs on the node of", "follows", others)}
            {picker("Needs an instance of", "needsClones", clones)}
          </div>
        </details>
      )}
      {Boolean(body.follows?.length || body.needsClones?.length) && (
        <Notice tone="warn">
          Unless these are online on {group.owner}, the group stops there when you save.
        </Notice>
      )}
    </FormDialog>
  );
}
