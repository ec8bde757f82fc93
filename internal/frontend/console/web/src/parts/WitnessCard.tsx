import { Pencil, Plus, Server, Trash2 } from "lucide-preact";
import { allowed } from "../actions/action";
import { api, call, callTagged, ifMatch } from "../api/client";
import type { Schemas } from "../api/types";
import { ConfirmDialog } from "../dialogs/ConfirmDialog";
import { JoinDialog } from "../dialogs/JoinDialog";
import { warnStillVotes } from "../dialogs/stillVotes";
import { WitnessDialog } from "../dialogs/WitnessDialog";
import { change } from "../state/change";
import { openDialog } from "../state/dialog";
import { useLoad } from "../state/useLoad";
import { ActionButton } from "../ui/ActionButton";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { Facts } from "../ui/Facts";
import { capitalize } from "../ui/text";
import { moment } from "../ui/time";
import { membershipForecast } from "./membershipForecast";
import { WitnessFindings } from "./WitnessFindings";

type Witness = Schemas["Witness"];

function confirmRemove({ kind, location }: Witness, etag?: string) {
  const request = (dryRun: boolean) =>
    api.DELETE("/quorum/witness", { params: { query: { dryRun } }, ...ifMatch(etag) });
  openDialog(
    <ConfirmDialog
      title="Remove the witness"
      confirm="Remove"
      danger
      predict={() => membershipForecast(call(request(true)))}
      onSubmit={() =>
        change(request(false)).then((pending) => pending && warnStillVotes("The witness"))
      }
    >
      <p>
        {kind === "machine"
          ? `The machine ${location} is evicted.`
          : `The cluster forgets ${location} and its credentials. The store is not erased.`}
      </p>
    </ConfirmDialog>,
  );
}

function actionsOf(witness: Witness, etag?: string) {
  const none = witness.kind === "none";
  const edit = () => openDialog(<WitnessDialog current={witness} etag={etag} />);
  return allowed([
    none && { label: "Set a witness", icon: Plus, run: edit },
    none && { label: "Use a machine", icon: Server, run: () => openDialog(<JoinDialog witness />) },
    !none && witness.kind !== "machine" && { label: "Change", icon: Pencil, run: edit },
    !none && { label: "Remove", icon: Trash2, run: () => confirmRemove(witness, etag) },
  ]);
}

function describe({ data: w }: { data: Witness }) {
  if (w.kind === "none") {
    return (
      <p class="muted">
        The cluster has no witness. A share, a disk, a cloud store or a machine can give two nodes a
        third vote, so that either node can fail.
      </p>
    );
  }
  const facts = {
    Kind: capitalize(w.kind),
    Location: <code>{w.location}</code>,
    Account: w.account,
    "Credentials expire": w.expires && moment(w.expires),
    Health: w.healthy ? "Healthy" : (w.problem ?? "Not healthy"),
    Vote: w.vote ? "Counts" : "None now. A healthy witness votes if an even number of nodes do.",
  };
  return (
    <div class="stack">
      <Facts items={facts} />
      <WitnessFindings of={w} />
    </div>
  );
}

export function WitnessCard() {
  const loaded = useLoad("witness", () => callTagged(api.GET("/quorum/witness")));
  const actions = loaded.data ? actionsOf(loaded.data.data, loaded.data.etag) : [];
  const buttons = actions.map((a) => <ActionButton key={a.label} action={a} />);
  return (
    <Card title="Witness" aside={<div class="row">{buttons}</div>}>
      <Await loaded={loaded}>{describe}</Await>
    </Card>
  );
}
