import createClient from "openapi-fetch";
import { capitalize } from "../ui/text";
import type { paths } from "./schema";
import type { ErrorBody } from "./types";

/** The API needs this header with the session cookie. Another site cannot send it. */
export const headers = { "X-Requested-With": "console" };
export const baseUrl = "api/v1";

let requests = new AbortController();

/** Fails the requests in progress. After the loss of a node they could hang for minutes. */
export function abortRequests() {
  requests.abort();
  requests = new AbortController();
}

export const api = createClient<paths>({
  baseUrl,
  headers,
  fetch: (request) => fetch(request, { signal: requests.signal }),
});

/** A failed request. The status is 0 if no answer arrived. */
export class RequestError extends Error {
  constructor(
    message: string,
    readonly status: number,
    readonly body?: ErrorBody,
  ) {
    super(message);
  }

  /** Whether it is unknown if the request was carried out. */
  get interrupted() {
    return this.status === 0 || this.status === 504;
  }

  /** Whether the object has changed since the ETag of the request was read. */
  get conflict() {
    return this.status === 412;
  }

  /** Whether the same request may succeed when a node serves again. */
  get temporary() {
    return this.interrupted || this.status === 503;
  }
}

interface Answer<T> {
  data?: T;
  error?: ErrorBody;
  response: Response;
}

/** Returns the message of an error. It adds the explanation where only that says what to do. */
export function describe({ message, explanation, noQuorum, next }: ErrorBody, status: number) {
  if (next?.action === "grant")
    return `${message}. An administrator can grant access on the Access page.`;
  if ((status !== 403 && !noQuorum) || message.includes(explanation)) return message;
  return explanation.includes(message) ? explanation : `${message}. ${capitalize(explanation)}`;
}

/** Returns the body of a successful answer, or throws a RequestError. */
export async function call<T>(request: Promise<Answer<T>>): Promise<T> {
  const { data, error, response } = await request.catch(() => {
    throw new RequestError("The connection was lost before the cluster answered.", 0);
  });
  if (!response.ok) {
    const message = error
      ? describe(error, response.status)
      : `The server answered with status ${response.status}.`;
    throw new RequestError(message, response.status, error);
  }
  return data as T;
}

/** Is like call, and also returns the answer's ETag. */
export async function callTagged<T>(request: Promise<Answer<T>>) {
  const data = await call(request);
  return { data, etag: (await request).response.headers.get("ETag") ?? undefined };
}

/** Returns the request options that make a change conditional, if there is an ETag. */
export const ifMatch = (etag?: string) => ({ headers: etag ? { "If-Match": etag } : {} });

/** Returns the request options that name an object in the path. */
export const byId = (id: string, etag?: string) => ({ params: { path: { id } }, ...ifMatch(etag) });

export const messageOf = (error: unknown) =>
  error instanceof Error ? error.message : String(error);
