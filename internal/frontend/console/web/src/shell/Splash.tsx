import { lostQuorum } from "../state/quorum";
import { Notice } from "../ui/Notice";
import { ToneIcon } from "../ui/ToneIcon";
import { QuorumNotice } from "./QuorumNotice";

/** Shown until the first answer of the cluster arrives. */
export function Splash({ problem }: { problem?: string }) {
  return (
    <main class="centered">
      <p class="loading">
        <ToneIcon tone="busy" /> Connecting to the cluster
      </p>
      {lostQuorum.value ? (
        <QuorumNotice lost={lostQuorum.value} />
      ) : (
        problem && <Notice tone="warn">{problem}</Notice>
      )}
    </main>
  );
}
