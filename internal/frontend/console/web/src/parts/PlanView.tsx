import type { Plan } from "../api/types";
import { Notice } from "../ui/Notice";
import { Table, type Column } from "../ui/Table";
import { Tag } from "../ui/Tag";
import { capitalize, count } from "../ui/text";

type Step = Plan["steps"][number];

const interrupts = (s: Step) => s.action === "offline" || s.action === "move";

const columns: Column<Step>[] = [
  {
    title: "Action",
    cell: (s) => <Tag tone={interrupts(s) ? "warn" : "idle"}>{capitalize(s.action)}</Tag>,
  },
  { title: "Step", cell: (s) => <span class="lines">{s.description}</span> },
];

const results = {
  planned: ["idle", "Not run"],
  done: ["good", "Done"],
  failed: ["bad", "Failed"],
} as const;

const result: Column<Step> = {
  title: "Result",
  cell: ({ status }) => <Tag tone={results[status][0]}>{results[status][1]}</Tag>,
};

/** The steps of a manifest, before or after they have run. */
export function PlanView({ plan: { steps, notes }, ran }: { plan: Plan; ran?: boolean }) {
  const stops = ran ? 0 : steps.filter(interrupts).length;
  return (
    <>
      {stops > 0 && (
        <Notice tone="warn">{count(stops, "step")} would stop or move something.</Notice>
      )}
      {steps.length === 0 ? (
        <Notice tone="good">The cluster already matches the manifest.</Notice>
      ) : (
        <div class="framed">
          <Table
            label="Steps"
            columns={ran ? [...columns, result] : columns}
            rows={steps}
            rowKey={(s) => s.description}
          />
        </div>
      )}
      {notes.map((note) => (
        <p key={note} class="muted sentence">
          {note}
        </p>
      ))}
    </>
  );
}
