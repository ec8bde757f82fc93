import { Pencil, Play, RotateCw, Save, Server, Square, Trash2, Workflow } from "lucide-preact";
import { api, byId, call, callTagged } from "../api/client";
import { checkAndWrite, stillAs } from "../api/edit";
import type { Resource } from "../api/types";
import { DeleteDialog } from "../dialogs/DeleteDialog";
import { DependenciesDialog } from "../dialogs/DependenciesDialog";
import { ForecastDialog } from "../dialogs/ForecastDialog";
import { OwnersDialog } from "../dialogs/OwnersDialog";
import { RenameDialog } from "../dialogs/RenameDialog";
import { SaveDialog } from "../dialogs/SaveDialog";
import { dependentsOf } from "../parts/dependencies";
import { isRunningGuest } from "../parts/guests";
import { groups } from "../state/cluster";
import { openDialog } from "../state/dialog";
import { href } from "../state/route";
import { runTask } from "../state/tasks";
import { allowed, type Action } from "./action";
import { maintenanceAction } from "./maintenance";
import { guestIsSaved, resourceReaches } from "./progress";
import { startOrAsk } from "./start";

const request = (r: Resource, title: string, verb: "online" | "offline" | "restart") =>
  runTask({
    title,
    link: href("resources", r.id),
    request: () => call(api.POST(`/resources/{id}/${verb}`, byId(r.id))),
    check: resourceReaches(r.id, verb === "restart" ? "settled" : verb),
  });

export const onlineResource = (r: Resource): Action => ({
  label: "Bring online",
  icon: Play,
  main: true,
  run: () => {
    const title = `Bring ${r.name} online`;
    const members = groups.get(r.groupId)?.resources ?? []; // its providers start too
    return startOrAsk(title, `/resources/${r.id}/online`, members, () =>
      request(r, title, "online"),
    );
  },
});

function confirmStop(r: Resource, verb: "offline" | "restart") {
  const restart = verb === "restart";
  const title = restart ? `Restart ${r.name}` : `Take ${r.name} offline`;
  const others = dependentsOf(r).filter((d) => d.state !== "Offline");
  openDialog(
    <ForecastDialog
      title={title}
      confirm={restart ? "Restart" : "Take offline"}
      heading={restart ? "While it is stopped" : undefined}
      danger
      event={{ event: "resource-offline", resource: r.id }}
      onConfirm={() => request(r, title, verb)}
    >
      <p>
        {others.length > 0
          ? `These resources depend on it: ${others.map((d) => d.name).join(", ")}.`
          : "No running resource depends on it."}
      </p>
    </ForecastDialog>,
  );
}

function confirmSave(r: Resource) {
  const title = `Save ${r.name}`;
  const save = () =>
    runTask({
      title,
      link: href("groups", r.groupId),
      request: () =>
        call(api.POST("/resources/{id}/offline", { ...byId(r.id), body: { save: true } })),
      check: guestIsSaved(r),
    });
  const event = { event: "resource-offline", resource: r.id } as const;
  openDialog(<SaveDialog title={title} event={event} onConfirm={save} />);
}

function confirmDelete(r: Resource) {
  const others = dependentsOf(r).map((d) => d.name);
  openDialog(
    <DeleteDialog
      name={r.name}
      then={href("groups", r.groupId)}
      request={() => call(api.DELETE("/resources/{id}", byId(r.id)))}
      effects={
        <p>
          {others.length > 0
            ? `These resources depend on it: ${others.join(", ")}.`
            : "It does not run and no resource depends on it, so nothing stops."}
        </p>
      }
    >
      This deletes the resource and its properties.
    </DeleteDialog>,
  );
}

export function resourceActions(r: Resource) {
  const update = (body: Partial<Pick<Resource, "name" | "possibleOwners" | "dependencies">>) =>
    checkAndWrite(callTagged(api.GET("/resources/{id}", byId(r.id))), stillAs(r, body), (etag) =>
      call(api.PATCH("/resources/{id}", { ...byId(r.id, etag), body })),
    );
  const editOwners = () =>
    openDialog(
      <OwnersDialog
        title={`Possible owners of ${r.name}`}
        help="The resource runs only on these nodes."
        owners={r.possibleOwners}
        save={(possibleOwners) => update({ possibleOwners })}
      />,
    );
  const editDependencies = () =>
    openDialog(
      <DependenciesDialog resource={r} save={(dependencies) => update({ dependencies })} />,
    );
  const rename = () => openDialog(<RenameDialog name={r.name} save={(name) => update({ name })} />);
  const stopped = r.state === "Offline" || r.state === "Failed";
  return allowed([
    stopped && onlineResource(r),
    r.state === "Online" && {
      label: "Restart",
      icon: RotateCw,
      main: true,
      run: () => confirmStop(r, "restart"),
    },
    r.state !== "Offline" && {
      label: "Take offline",
      icon: Square,
      main: true,
      run: () => confirmStop(r, "offline"),
    },
    isRunningGuest(r) && { label: "Save virtual machine", icon: Save, run: () => confirmSave(r) },
    maintenanceAction({ class: "resources", id: r.id }, r.name, r.maintenance),
    { label: "Dependencies", icon: Workflow, run: editDependencies },
    !r.clone && { label: "Possible owners", icon: Server, run: editOwners },
    { label: "Rename", icon: Pencil, run: rename },
    !r.clone && {
      label: "Delete",
      icon: Trash2,
      danger: true,
      disabled: stopped ? undefined : "Take the resource offline first.",
      run: () => confirmDelete(r),
    },
  ]);
}
