// The actions on several groups at once.

import { signal } from "@preact/signals";
import { ArrowRightLeft, Play, Square } from "lucide-preact";
import { api, byId, call, messageOf, RequestError } from "../api/client";
import type { Group } from "../api/types";
import { BatchDialog } from "../dialogs/BatchDialog";
import { BatchResults } from "../dialogs/BatchResults";
import { verbLabels, type Batch, type Job, type Verb } from "../state/batch";
import { dialog, openDialog } from "../state/dialog";
import { runTask } from "../state/tasks";
import { count } from "../ui/text";
import { sleep } from "../ui/time";
import { allowed } from "./action";

const parallelRequests = 4;
const streamDelayMs = 2000;

export function batchActions(groups: Group[]) {
  const icons = { online: Play, move: ArrowRightLeft, offline: Square };
  return allowed(
    (["online", "move", "offline"] as const).map((verb) => ({
      label: verbLabels[verb],
      icon: icons[verb],
      main: true,
      run: () => openDialog(<BatchDialog verb={verb} groups={groups} run={runBatch} />),
    })),
  );
}

async function send(verb: Verb, job: Job): Promise<Job> {
  const target = byId(job.group.id);
  try {
    await call(
      verb === "move"
        ? api.POST("/groups/{id}/move", { ...target, body: { node: job.node } })
        : api.POST(`/groups/{id}/${verb}`, target),
    );
    return { ...job, answer: "accepted" };
  } catch (error) {
    const lost = error instanceof RequestError && error.interrupted;
    return { ...job, answer: lost ? "lost" : "refused", error: messageOf(error) };
  }
}

/** Sends a request for each job, and shows the results. A refusal does not stop the others. */
async function runBatch(title: string, verb: Verb, jobs: Job[]) {
  const batch = signal<Batch>({ jobs, sent: false });
  const results = <BatchResults title={title} verb={verb} batch={batch} />;
  openDialog(results);

  async function work(queue: Iterable<[number, Job]>) {
    for (const [i, job] of queue) {
      const ended = await send(verb, job);
      batch.value = { jobs: batch.value.jobs.with(i, ended), sent: false };
    }
  }
  const queueOf = (core: boolean) =>
    [...jobs.entries()].filter(([, job]) => job.group.core === core).values();
  const shared = queueOf(false);
  await Promise.all(Array.from({ length: parallelRequests }, () => work(shared)));
  await work(queueOf(true)); // last, because the cluster's address may carry these requests

  const failed = batch.value.jobs.filter((job) => job.error);
  if (failed[0] && dialog.value !== results) {
    const text = `${count(failed.length, "request")} failed. ${failed[0].group.name}: ${failed[0].error}`;
    void runTask({ title, request: () => Promise.reject(new Error(text)) });
  }
  await sleep(streamDelayMs);
  batch.value = { ...batch.value, sent: true };
}
