import { Ban, DatabaseBackup, History, Layers, RefreshCw, Settings } from "lucide-preact";
import { api, byId, call, RequestError } from "../api/client";
import type { Schemas } from "../api/types";
import { BackupSettingsDialog } from "../dialogs/BackupSettingsDialog";
import { HistoryDialog } from "../dialogs/HistoryDialog";
import { RestoreDialog } from "../dialogs/RestoreDialog";
import { openDialog } from "../state/dialog";
import { href } from "../state/route";
import { runTask } from "../state/tasks";
import type { Loaded } from "../state/useLoad";
import { FormDialog } from "../ui/FormDialog";
import { allowed } from "./action";

/** The longest wait that the API allows, in seconds. */
const wait = 600;

function explainTimeout(error: unknown): never {
  if (!(error instanceof RequestError && error.body?.wait === "timeout")) throw error;
  throw new Error("It takes longer than 10 minutes. The cluster goes on with it.");
}

export function backupActions(name: string, loaded: Loaded<Schemas["DatabaseBackups"]>) {
  const { data, error, reload } = loaded;
  const params = { path: { id: name }, query: { wait } };
  const follow = (title: string, request: () => Promise<unknown>) =>
    void runTask({
      title,
      link: href("clones", name),
      request: () => request().catch(explainTimeout).finally(reload),
    });
  const backUp = (full: boolean) => () =>
    follow(`Back up ${name}`, () =>
      call(api.POST("/postgresql/{id}/backups", { params, body: { full } })),
    );
  const restore = (body: Schemas["DatabaseReplacement"]) =>
    follow(`Restore ${name}`, () => call(api.POST("/postgresql/{id}/restore", { params, body })));
  const turnOff = () => call(api.POST("/postgresql/{id}/backups/off", byId(name))).then(reload);
  const confirmOff = () =>
    openDialog(
      <FormDialog
        title={`Turn off the backups of ${name}`}
        confirm="Turn off"
        danger
        onSubmit={turnOff}
      >
        <p>
          Later commits cannot be restored. The repository keeps its files, but the cluster forgets
          its keys and passphrase.
        </p>
      </FormDialog>,
    );

  const on = Boolean(data?.repository);
  const earliest = data?.backups[0]?.ended;
  return allowed([
    on && { label: "Back up now", icon: DatabaseBackup, main: true, run: backUp(false) },
    on && {
      label: "Restore",
      icon: History,
      main: true,
      disabled: earliest ? undefined : "There is no backup yet",
      run: () =>
        openDialog(<RestoreDialog name={name} earliest={earliest ?? ""} restore={restore} />),
    },
    // A repository that cannot be read is a reason to change it.
    Boolean(data ?? error) && {
      label: data && !on ? "Set up backups" : "Backup settings",
      icon: Settings,
      main: true,
      run: () => openDialog(<BackupSettingsDialog name={name} stored={data} onSaved={reload} />),
    },
    {
      label: "Earlier states",
      icon: Layers,
      main: true,
      reads: true,
      run: () => openDialog(<HistoryDialog name={name} />),
    },
    { label: "Refresh backups", icon: RefreshCw, main: true, reads: true, run: reload },
    on && { label: "Take a full backup", icon: DatabaseBackup, run: backUp(true) },
    (on || Boolean(error)) && { label: "Turn off", icon: Ban, danger: true, run: confirmOff },
  ]);
}
