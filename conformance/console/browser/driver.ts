// Runs Chromium for the Go tests. The arguments are the path of Chromium and the console's URL.
// Each line of input is a JSON array of a step's name and arguments. Each answer is a line of JSON.

import { createInterface } from "node:readline";
import { chromium, type Page } from "playwright-core";
import { takeErrors, watchErrors } from "./errors";

type Step = (page: Page, ...args: string[]) => Promise<number | void>;

const steps = new Map<string, Step>();

/** The timeout for anything that must happen. It is long because a busy machine is slow. */
const patienceMs = Number(process.env.CONSOLE_TIMEOUT_MS) || 60_000;

async function perform(page: Page, name: string, args: string[]) {
  try {
    const step = steps.get(name);
    if (!step) throw new Error("there is no such step");
    const result = await step(page, ...args);
    return { result, error: takeErrors() };
  } catch (error) {
    const content = await page.locator("body").ariaSnapshot().catch(String);
    const cause = error instanceof Error ? error.stack : error;
    return { error: `${cause}\n${takeErrors()}\nThe page shows:\n${content}` };
  }
}

async function main(executablePath?: string, url = "") {
  const args = ["--disable-background-networking", "--disable-component-update", "--disable-quic"];
  const browser = await chromium.launch({ executablePath, args });
  // The certificate comes from the cluster's own CA.
  const page = await browser.newPage({
    ignoreHTTPSErrors: true,
    viewport: { width: 1360, height: 860 },
  });
  page.setDefaultTimeout(patienceMs);
  await watchErrors(page);
  const policy = (await page.goto(url))?.headers()["content-security-policy"] ?? "";
  if (!policy.includes("default-src 'none'") || policy.includes("unsafe")) {
    throw new Error(`the content security policy is not strict: ${policy}`);
  }
  for await (const line of createInterface(process.stdin)) {
    const [name, ...rest] = JSON.parse(line);
    console.log(JSON.stringify(await perform(page, name, rest)));
  }
  await browser.close();
}

/** Starts the driver. Each export of each module is a step. */
export function drive(modules: Record<string, Step>[]) {
  for (const [name, step] of modules.flatMap((m) => Object.entries(m))) {
    if (steps.has(name)) throw new Error(`two files export ${name}`);
    steps.set(name, step);
  }
  void main(...process.argv.slice(2));
}
