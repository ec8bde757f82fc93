import { signal } from "@preact/signals";
import { ClipboardCheck, Download, Play } from "lucide-preact";
import { api, call, messageOf } from "../api/client";
import type { Validation } from "../api/types";
import { CheckResult } from "../parts/CheckResult";
import { Verdict } from "../parts/Verdict";
import { mayChange } from "../state/session";
import { ActionButton } from "../ui/ActionButton";
import { Card } from "../ui/Card";
import { download } from "../ui/download";
import { Empty } from "../ui/Empty";
import { Notice } from "../ui/Notice";
import { Page } from "../ui/Page";
import { count } from "../ui/text";
import { duration, moment } from "../ui/time";
import { toneOf } from "../ui/tone";

const storageKey = "validation";

function storedReport(): Validation | undefined {
  try {
    return JSON.parse(sessionStorage.getItem(storageKey) ?? "");
  } catch {
    return undefined; // there is none, or the browser allows no storage
  }
}

/** The last run. The browser's tab keeps its report until the user logs out. */
const run = signal<{ busy?: boolean; report?: Validation; error?: string }>({
  report: storedReport(),
});

async function validate() {
  run.value = { busy: true, report: run.value.report };
  try {
    run.value = { report: await call(api.POST("/validation")) };
    sessionStorage.setItem(storageKey, JSON.stringify(run.value.report));
  } catch (error) {
    run.value = { report: run.value.report, error: messageOf(error) };
  }
}

function describe({ status, checks, time, seconds }: Validation) {
  const having = (wanted: string) => checks.filter((c) => c.status === wanted).length;
  const found = ["error", "warning"]
    .filter(having)
    .map((kind) => `${kind}s in ${count(having(kind), "check")}`);
  return (
    <>
      <Verdict
        tone={toneOf(status)}
        title={
          found.length > 0
            ? `Validation found ${found.join(" and ")}`
            : "Validation found no problems"
        }
        detail={`${having("pass")} of ${count(checks.length, "check")} passed. The run of ${moment(time)} took ${duration(seconds)}.`}
      />
      <Card flush>
        {checks.map((check) => (
          <CheckResult key={check.id} check={check} />
        ))}
      </Card>
    </>
  );
}

export function ValidationPage() {
  const { busy, error } = run.value;
  const report = mayChange.value && !busy && run.value.report;
  const save = () => download("validation.json", new Blob([JSON.stringify(report, null, 2)]));
  const button = mayChange.value && !busy && (
    <ActionButton primary action={{ label: "Run validation", icon: Play, run: validate }} />
  );
  return (
    <Page
      title="Validation"
      subtitle="Finds what would make a failover go wrong. It disturbs nothing that runs."
      actions={
        <>
          {report && (
            <button type="button" onClick={save}>
              <Download /> Download report
            </button>
          )}
          {button}
        </>
      }
    >
      {error && <Notice tone="bad">{error}</Notice>}
      {busy && (
        <Verdict
          tone="busy"
          title="Checking all nodes"
          detail="This can take up to half a minute."
        />
      )}
      {report && describe(report)}
      {!busy && !report && (
        <Card>
          <Empty icon={ClipboardCheck} title="No report yet">
            Validation checks versions, clocks, networks, ports, names, disks, fencing, quorum,
            Kerberos, the programs that groups need, and backups.
            {!mayChange.value && " Running it needs full access."}
          </Empty>
        </Card>
      )}
    </Page>
  );
}
