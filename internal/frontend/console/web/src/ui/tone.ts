/** The meaning of a colour. Colour is used for nothing else, and never without text or a shape. */
export type Tone = "good" | "busy" | "warn" | "bad" | "idle";

const tones: Record<string, Tone> = {
  Online: "good",
  Up: "good",
  Met: "good",
  pass: "good",
  healthy: "good",
  primary: "good",
  streaming: "good",
  current: "good",
  resyncing: "busy",
  "catching up": "busy",
  starting: "busy",
  copying: "busy",
  rewinding: "busy",
  Pending: "busy",
  OnlinePending: "busy",
  OfflinePending: "busy",
  Initializing: "busy",
  Joining: "busy",
  PartialOnline: "warn",
  Paused: "warn",
  Partitioned: "warn",
  Unreachable: "warn",
  Violated: "warn",
  warning: "warn",
  behind: "warn",
  Failed: "bad",
  Down: "bad",
  down: "bad",
  critical: "bad",
  error: "bad",
  broken: "bad",
};

/** Returns the tone of the state of any object, or of the result of a check. */
export const toneOf = (state: string): Tone => tones[state] ?? "idle";

/** The tones, starting with the one that needs attention most. */
export const byUrgency: Tone[] = ["bad", "warn", "busy", "idle", "good"];

export const urgency = (state: string) => byUrgency.indexOf(toneOf(state));
