import type { CloneInstance } from "../api/types";
import { Status } from "../ui/Status";
import { Tag } from "../ui/Tag";
import { bytes } from "../ui/text";

/** What an instance of a replicated disk says of its copy. */
export function CopyState({ instance }: { instance: CloneInstance }) {
  if (!instance.copy) {
    return <Status state={instance.state.startsWith("Online") ? "starting" : "Down"} />;
  }
  const { state, detail, connected, percent = 0, remainingBytes = 0 } = instance.copy;
  const { differingBytes = 0, readError, growthError } = instance.copy;
  return (
    <>
      <Status state={state} /> {!connected && <Tag tone="warn">Not connected</Tag>}
      {state === "resyncing" && (
        <small>
          {percent}% done, {bytes(remainingBytes)} left. It is unusable until the end.
        </small>
      )}
      {detail && <small>{detail}</small>}
      {differingBytes > 0 && (
        <small>It differs from the other copy in {bytes(differingBytes)}.</small>
      )}
      {readError && <small>{readError}</small>}
      {growthError && <small>It cannot grow: {growthError}</small>}
    </>
  );
}
