import { api, call } from "../api/client";
import type { Schemas, Timing, TimingChoice } from "../api/types";
import { openDialog } from "../state/dialog";
import { mayChange } from "../state/session";
import { live } from "../state/stream";
import type { Loaded } from "../state/useLoad";
import { Await } from "../ui/Await";
import { Card } from "../ui/Card";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";
import { Table, type Column } from "../ui/Table";

const purposes: Record<string, string> = {
  fast: "Dedicated hardware",
  standard: "Most clusters; the default",
  tolerant: "Virtual machines that stall, clouds",
};

const effectOf = (c: TimingChoice) =>
  `The lease is ${c.leaseSeconds} s: a node may be silent for ${c.silenceSeconds} s, ` +
  `and a dead node is replaced within ${c.takeoverSeconds} s.`;

function confirmProfile(to: TimingChoice, from: TimingChoice | undefined, onSaved: () => void) {
  async function save() {
    const profile = to.profile as Schemas["TimingChange"]["profile"];
    await call(api.PUT("/cluster/timing", { body: { profile } }));
    onSaved();
  }
  openDialog(
    <FormDialog
      title={`Use the timing profile ${to.profile}`}
      confirm="Use profile"
      onSubmit={save}
    >
      <p>{effectOf(to)}</p>
      {from && to.leaseSeconds < from.leaseSeconds && (
        <Notice tone="warn">
          This shortens the lease from {from.leaseSeconds} s to {to.leaseSeconds} s. A node or
          network that stalls for more than {to.silenceSeconds} s can then interrupt groups.
        </Notice>
      )}
    </FormDialog>,
  );
}

function columns({ current }: Timing, onSaved: () => void): Column<TimingChoice>[] {
  const choose = (c: TimingChoice) =>
    c.profile === current?.profile
      ? "In use"
      : mayChange.value && (
          <button
            type="button"
            disabled={!live.value}
            onClick={() => confirmProfile(c, current, onSaved)}
          >
            Use {c.profile}
          </button>
        );
  return [
    { title: "Profile", cell: (c) => c.profile },
    { title: "Lease", cell: (c) => `${c.leaseSeconds} s` },
    { title: "A node may be silent for", class: "wide", cell: (c) => `${c.silenceSeconds} s` },
    { title: "Replaced within", class: "wide", cell: (c) => `${c.takeoverSeconds} s` },
    { title: "For", class: "wide", cell: (c) => purposes[c.profile] },
    { title: "Choice", class: "end", cell: choose },
  ];
}

/** Shows the lease of the cluster, and offers the timing profiles. */
export function TimingCard({ loaded, onSaved }: { loaded: Loaded<Timing>; onSaved: () => void }) {
  return (
    <Card title="Timing" flush>
      <Await loaded={loaded}>
        {(timing) => (
          <>
            <div class="card-body" aria-live="polite">
              {timing.current ? (
                <p>
                  The profile is {timing.current.profile}. {effectOf(timing.current)}
                </p>
              ) : (
                <Notice tone="warn">
                  The stored heartbeat properties are not valid, so the former lease still applies.
                  Choose a profile.
                </Notice>
              )}
            </div>
            <Table
              label="Timing profiles"
              columns={columns(timing, onSaved)}
              rows={timing.profiles}
              rowKey={(c) => c.profile}
            />
          </>
        )}
      </Await>
    </Card>
  );
}
