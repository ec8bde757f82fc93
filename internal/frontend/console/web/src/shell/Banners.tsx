import { cluster } from "../state/cluster";
import { lostQuorum } from "../state/quorum";
import { href } from "../state/route";
import { outage } from "../state/stream";
import { Notice } from "../ui/Notice";
import { capitalize } from "../ui/text";
import { clock } from "../ui/time";
import { OtherNodes } from "./OtherNodes";
import { QuorumNotice } from "./QuorumNotice";

/** Conditions that matter on every page. */
export function Banners() {
  const lost = outage.value;
  return (
    <div class="banners" role="status">
      {lost && lostQuorum.value && (
        <QuorumNotice lost={lostQuorum.value}>
          This page shows the state at {clock(lost.since)}.
          <OtherNodes />
        </QuorumNotice>
      )}
      {lost && !lostQuorum.value && (
        <Notice tone="warn">
          <strong>Reconnecting. This page shows the state at {clock(lost.since)}.</strong>{" "}
          {capitalize(lost.reason)}
          <OtherNodes />
        </Notice>
      )}
      {cluster.value?.maintenance && (
        <Notice tone="warn">
          <strong>The cluster is in maintenance mode.</strong> Nothing is checked, restarted or
          failed over. <a href={href("cluster")}>Settings</a>
        </Notice>
      )}
    </div>
  );
}
