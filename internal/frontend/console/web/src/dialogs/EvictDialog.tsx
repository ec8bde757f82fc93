import { api, call, RequestError } from "../api/client";
import type { Node } from "../api/types";
import { membershipForecast } from "../parts/membershipForecast";
import { cluster } from "../state/cluster";
import { go, href, route } from "../state/route";
import { Notice } from "../ui/Notice";
import { ConfirmDialog } from "./ConfirmDialog";
import { warnStillVotes } from "./stillVotes";

export function EvictDialog({ node: { id, name } }: { node: Node }) {
  const request = (dryRun: boolean) =>
    call(api.POST("/nodes/{id}/evict", { params: { path: { id }, query: { dryRun } } }));
  const keepRunning = `Keep ${name} running while the Quorum page of another node lists it.`;

  async function evict() {
    const pending = await request(false).catch((error) => {
      if (!(error instanceof RequestError && error.interrupted)) throw error;
      throw new Error(`${error.message} The eviction may not have finished. ${keepRunning}`);
    });
    if (pending) {
      warnStillVotes(name);
    } else if (route.value.page === "nodes") {
      go(href("nodes"));
    }
  }

  return (
    <ConfirmDialog
      title={`Evict ${name}`}
      confirm="Evict"
      danger
      final
      predict={() => membershipForecast(request(true))}
      onSubmit={evict}
    >
      <p>
        Its groups move away first, so keep this page open. The machine can return only as a new
        node.
      </p>
      {name === cluster.value?.node && (
        <Notice tone="warn">
          {name} serves this console, and a lost connection can end the eviction early. Open the
          console of another node instead.
        </Notice>
      )}
    </ConfirmDialog>
  );
}
