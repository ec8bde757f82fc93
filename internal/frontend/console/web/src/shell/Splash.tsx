import { Notice } from "../ui/Notice";
import { ToneIcon } from "../ui/ToneIcon";

/** Shown until the first answer of the cluster arrives. */
export function Splash({ problem }: { problem?: string }) {
  return (
    <main class="centered">
      <p class="loading">
        <ToneIcon tone="busy" /> Connecting to the cluster
      </p>
      {problem && <Notice tone="warn">{problem}</Notice>}
    </main>
  );
}
