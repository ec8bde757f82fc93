import { api, call, ifMatch } from "./client";
import type { Plan } from "./types";

export const exportManifest = async () =>
  (await call(api.GET("/export", { parseAs: "text" }))) ?? "";

function send(text: string, previewed?: Plan) {
  return call(
    api.POST("/apply", {
      params: { query: { dryRun: !previewed } },
      headers: { "Content-Type": "application/yaml", ...ifMatch(previewed?.revision).headers },
      body: text,
      bodySerializer: () => text,
    }),
  );
}

export const previewManifest = (text: string) => send(text);

/** Applies a manifest, unless its steps now differ from the previewed ones. */
export const applyManifest = (text: string, previewed: Plan) => send(text, previewed);
