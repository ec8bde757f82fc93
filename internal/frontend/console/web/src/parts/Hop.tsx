import { ArrowRight } from "lucide-preact";

/** The old and the new node of a group. */
export function Hop({ from, to }: { from?: string; to: string }) {
  return (
    <span class="hop">
      {from}
      <ArrowRight />
      <span class="unseen"> to </span>
      {to}
    </span>
  );
}
