// Arranges properties in titled sections, with the settings that matter first.

import type { Subject } from "../api/properties";
import type { Property } from "../api/types";
import { essentials, isUseful } from "./propertyRules";

export interface Section {
  title: string;
  properties: Property[];
  /** It is shown only on request. */
  rare?: boolean;
}

const layouts: Partial<Record<Subject["class"], Record<string, string[]>>> = {
  cluster: {
    General: ["Description", "ClusterLogLevel", "DefaultNetworkRole"],
    Placement: [
      "PreferredSite",
      "ClusterEnforcedAntiaffinity",
      "GroupDependencyTimeout",
      "MaximumParallelMigrations",
    ],
    "Start and shutdown": [
      "DrainOnShutdown",
      "ShutdownTimeoutInMinutes",
      "ClusterGroupWaitDelay",
      "IgnorePersistentStateOnStartup",
    ],
    "Loss of a node": [
      "QuarantineThreshold",
      "QuarantineDuration",
      "DynamicQuorumEnabled",
      "UnfencedDiskTakeover",
    ],
    Heartbeats: [
      "SameSubnetDelay",
      "SameSubnetThreshold",
      "CrossSubnetDelay",
      "CrossSubnetThreshold",
    ],
  },
  groups: {
    General: ["Description", "Priority"],
    Failover: ["FailoverThreshold", "FailoverPeriod", "CleanStopTime", "WaitForPowerOff"],
    Failback: ["AutoFailbackType", "FailbackWindowStart", "FailbackWindowEnd"],
    Placement: [
      "NeedsAttributes",
      "PrefersAttributes",
      "PreferredSite",
      "AntiAffinityClassNames",
      "LockedFromMoving",
    ],
    Start: ["ColdStartSetting", "GroupStartDelay"],
  },
  resources: {
    "After a failure": [
      "KeepTrying",
      "RestartAction",
      "RestartThreshold",
      "RestartPeriod",
      "RestartDelay",
      "RetryPeriodOnFailure",
      "RepeatRetryOnFailure",
      "EmbeddedFailureAction",
    ],
    "Checks and time limits": [
      "LooksAlivePollInterval",
      "IsAlivePollInterval",
      "PendingTimeout",
      "DeadlockTimeout",
    ],
    General: ["Description", "SeparateMonitor"],
  },
  nodes: { General: ["Description", "NodeWeight", "FaultDomainId"] },
  networks: { General: ["Role", "Description", "AutoMetric", "Metric"] },
};

/** A group's numbers in an availability set. The console does not create such sets. */
const isForAvailabilitySet = (subject: Subject, p: Property) =>
  subject.class === "groups" && ["FaultDomain", "UpdateDomain"].includes(p.name);

/** Puts each property into one section. type is that of a resource. */
export function sectionsOf(subject: Subject, list: Property[], type?: string): Section[] {
  const left = new Set(list);
  const take = (wanted: (p: Property) => unknown) =>
    [...left].filter((p) => wanted(p) && left.delete(p));
  const ofType = (p: Property) => p.private && type !== undefined;
  const named = (names: string[], typed: boolean) =>
    names.flatMap((name) => take((p) => p.name === name && ofType(p) === typed));
  const first = [...named(essentials[type ?? ""] ?? [], true), ...take((p) => p.required)];
  const more = take((p) => ofType(p) && isUseful(p));
  return [
    { title: `Settings of ${type}`, properties: first.length > 0 ? first : more },
    ...Object.entries(layouts[subject.class] ?? {}).map(([title, names]) => ({
      title,
      properties: named(names, false),
    })),
    { title: `More settings of ${type}`, properties: first.length > 0 ? more : [] },
    {
      title: "Other settings",
      properties: take((p) => isUseful(p) && !isForAvailabilitySet(subject, p)),
    },
    { title: "Read-only and rarely used", properties: [...left], rare: true },
  ];
}
