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
  const [needed, setNeeded] = useState(current.filter((names) => names.length === 1).flat());
  const [alternatives, setAlternatives] = useState(current.filter((names) => names.length > 1));
  const filled = [...needed.map((name) => [name]), ...alternatives.filter((a) => a.length > 0)];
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
          <NamePicker
            label="Depends on all of"
            names={candidates}
            chosen={needed}
            onChange={setNeeded}
          />
          {alternatives.map((names, i) => (
            <NamePicker
              key={i}
              label="And on at least one of"
              names={candidates}
              chosen={names}
              onChange={(next) => setAlternatives(alternatives.with(i, next))}
            />
          ))}
          <div>
            <button type="button" onClick={() => setAlternatives([...alternatives, []])}>
              <Plus /> Add alternatives
            </button>
          </div>
          <p class="muted">Starts after: {describeDependencies(filled) || "nothing"}</p>
        </>
      )}
    </FormDialog>
  );
}
