import { api, call } from "../api/client";
import { resources } from "../state/cluster";
import { openDialog } from "../state/dialog";
import { FormDialog } from "../ui/FormDialog";
import { Notice } from "../ui/Notice";

const service = "Generic Service";

/** Returns the sentences about the running copies that a start would stop. */
async function copiesStoppedBy(path: string) {
  try {
    const forecast = await call(api.POST("/whatif/request", { body: { method: "POST", path } }));
    return forecast.copies ?? [];
  } catch {
    return []; // A forecast that fails must not keep an administrator from acting.
  }
}

/** Calls start, but asks first if the request at path would stop running copies of a service. */
export async function startOrAsk(
  title: string,
  path: string,
  members: string[],
  start: () => unknown,
) {
  // The event stream may not have brought the resources of a new role yet.
  const mayBeService = (id: string) => (resources.get(id)?.type ?? service) === service;
  const copies = members.some(mayBeService) ? await copiesStoppedBy(path) : [];
  if (copies.length === 0) return void start();
  openDialog(
    <FormDialog title={title} confirm="Bring online" danger onSubmit={() => void start()}>
      {copies.map((text) => (
        <Notice key={text} tone="warn">
          {text}
        </Notice>
      ))}
    </FormDialog>,
  );
}
