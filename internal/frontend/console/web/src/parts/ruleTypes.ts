import type { Schemas } from "../api/types";

/** The settings of an affinity rule. */
export type Rule = Omit<Schemas["AffinityRule"], "violated">;

export const ruleTypes: Record<Rule["type"], string> = {
  DifferentNode: "On different nodes",
  SameNode: "On the same node",
  DifferentFaultDomain: "In different sites",
  SameFaultDomain: "In the same site",
};
