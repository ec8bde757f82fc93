import { Plus } from "lucide-preact";
import { useState } from "preact/hooks";
import type { Resource } from "../api/types";
import { dependentsOf, describeDependencies } from "../parts/dependencies";
import { NamePicker } from "../parts/NamePicker";
import { groups, resources } from "../state/cluster";
import { FormDialog } from "../ui/FormDialog";

interface Props {
  resource: Resource;
  /** Gets lists of resource names. The resource needs one member of each list. */
  save: (dependencies: string[][]) => Promise<unknown>;
}

export function DependenciesDialog({ resource, save }: Props) {
  const current = resource.dependencies.map((ids) => resources.each(ids).map((r) => r.name));
  const [clauses, setClauses] = useState(current.length > 0 ? current : [[]]);
  const filled = clauses.filter((names) => names.length > 0);
  // A dependency on one of these would form a cycle.
  const excluded = new Set([resource, ...dependentsOf(resource)].map((r) => r.id));
  const candidates = resources
    .each(groups.get(resource.groupId)?.resources ?? [])
    .filter((r) => !excluded.has(r.id))
    .map((r) => r.name);
  return (
    <FormDialog
      title={`Dependencies of ${resource.name}`}
      confirm="Save"
      onSubmit={() => save(filled)}
    >
      {candidates.length === 0 ? (
        <p>The group has no other resource that this one could depend on.</p>
      ) : (
        <>
          {clauses.map((names, i) => (
            <NamePicker
              key={i}
              label={i === 0 ? "Needs one of" : "And one of"}
              names={candidates}
              chosen={names}
              onChange={(next) => setClauses(clauses.with(i, next))}
            />
          ))}
          <div>
            <button type="button" onClick={() => setClauses([...clauses, []])}>
              <Plus /> Add requirement
            </button>
          </div>
          <p class="muted">Starts after: {describeDependencies(filled) || "nothing"}</p>
        </>
      )}
    </FormDialog>
  );
}
