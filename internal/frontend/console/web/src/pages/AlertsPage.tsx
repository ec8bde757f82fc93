import { Bell, Pencil, Plus, Send, Trash2 } from "lucide-preact";
import type { Action } from "../actions/action";
import { api, call } from "../api/client";
import type { Schemas } from "../api/types";
import {
  ReceiverDialog,
  receiverKinds,
  RemoveReceiverDialog,
  TestReceiverDialog,
  webhookFormats,
} from "../dialogs/AlertDialogs";
import { openDialog } from "../state/dialog";
import { mayChange } from "../state/session";
import { useLoad } from "../state/useLoad";
import { Card } from "../ui/Card";
import { Empty } from "../ui/Empty";
import { ListCard } from "../ui/ListCard";
import { Page } from "../ui/Page";
import type { Column } from "../ui/Table";

type Receiver = Schemas["AlertReceiver"];

const add: Action = {
  label: "Add receiver",
  icon: Plus,
  run: () => openDialog(<ReceiverDialog />),
};

const actionsOf = (r: Receiver): Action[] => [
  { label: "Send a test", icon: Send, run: () => openDialog(<TestReceiverDialog name={r.name} />) },
  { label: "Change", icon: Pencil, run: () => openDialog(<ReceiverDialog stored={r} />) },
  {
    label: "Remove",
    icon: Trash2,
    danger: true,
    run: () => openDialog(<RemoveReceiverDialog name={r.name} />),
  },
];

const columns: Column<Receiver>[] = [
  { title: "Name", cell: (r) => <strong>{r.name}</strong> },
  {
    title: "Destination",
    cell: (r) => (
      <>
        {receiverKinds[r.kind]}
        {r.format && ` for ${webhookFormats[r.format]}`}
        <small class="lines">{r.target}</small>
      </>
    ),
  },
  {
    title: "Gets",
    class: "wide",
    cell: (r) => (r.problemsOnly ? "Problems and unplanned incidents" : "Every event"),
  },
];

function Receivers() {
  const loaded = useLoad("receivers", () => call(api.GET("/alerts/receivers")));
  return (
    <ListCard
      title="Receivers"
      loaded={loaded}
      columns={columns}
      nameOf={(r) => r.name}
      add={add}
      actionsOf={actionsOf}
    >
      <Empty icon={Bell} title="The cluster has no receivers">
        Add one to learn of an outage. Those in a node's clusd.yaml are not listed here.
      </Empty>
    </ListCard>
  );
}

export function AlertsPage() {
  return (
    <Page title="Alerts" subtitle="Where the cluster reports its problems and incidents.">
      {mayChange.value ? (
        <Receivers />
      ) : (
        <Card>
          <p class="muted">Reading the receivers needs full access.</p>
        </Card>
      )}
    </Page>
  );
}
