import { useState } from "preact/hooks";
import { batchActions } from "../actions/batch";
import { groupActions } from "../actions/groups";
import type { Group } from "../api/types";
import { resources } from "../state/cluster";
import { href } from "../state/route";
import { mayChange } from "../state/session";
import { ActionBar } from "../ui/ActionBar";
import { Menu } from "../ui/Menu";
import { Status } from "../ui/Status";
import { Table, type Column } from "../ui/Table";
import { count } from "../ui/text";
import { urgency } from "../ui/tone";
import { GroupTags } from "./GroupTags";
import { NodeLink } from "./NodeLink";

const priorities: Record<number, string> = {
  3000: "High",
  2000: "Medium",
  1000: "Low",
  0: "No automatic start",
};

export const priorityOf = (g: Group) => priorities[g.priority] ?? String(g.priority);

function onlineShare(g: Group) {
  const online = resources.each(g.resources).filter((r) => r.state === "Online").length;
  return g.resources.length > 0 ? `${online} of ${g.resources.length} online` : "None";
}

const columns: Column<Group>[] = [
  {
    title: "Name",
    sort: (g) => g.name,
    cell: (g) => (
      <>
        <a class="name" href={href("groups", g.id)}>
          {g.name}
        </a>{" "}
        <GroupTags group={g} />
        {g.description && <small class="wide brief">{g.description}</small>}
      </>
    ),
  },
  { title: "State", sort: (g) => urgency(g.state), cell: (g) => <Status state={g.state} /> },
  { title: "Node", sort: (g) => g.owner, cell: (g) => <NodeLink name={g.owner} /> },
  { title: "Resources", class: "wide", sort: (g) => g.resources.length, cell: onlineShare },
  { title: "Priority", class: "wide", sort: (g) => -g.priority, cell: priorityOf },
  {
    title: "Actions",
    class: "end",
    cell: (g) => <Menu label={`Actions for ${g.name}`} actions={groupActions(g)} />,
  },
];

/** A list of groups. A selected group that a filter hides is not acted on. */
export function GroupTable({ groups }: { groups: Group[] }) {
  const [keys, onChange] = useState<ReadonlySet<string>>(new Set());
  const selection = mayChange.value ? { keys, onChange, nameOf: (g: Group) => g.name } : undefined;
  const selected = groups.filter((g) => keys.has(g.id));
  return (
    <>
      <Table
        label="Groups"
        columns={columns}
        rows={groups}
        rowKey={(g) => g.id}
        selection={selection}
      />
      {selected.length > 0 && (
        <section class="row card floating selection" aria-label="Selection">
          <strong aria-live="polite">{count(selected.length, "group")} selected</strong>
          <button type="button" class="link" onClick={() => onChange(new Set())}>
            Clear
          </button>
          <ActionBar actions={batchActions(selected)} />
        </section>
      )}
    </>
  );
}
