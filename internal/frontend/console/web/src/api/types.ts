// Short names for the types that `npm run types` generates from the OpenAPI document.

import type { components } from "./schema";

export type Schemas = components["schemas"];

export type AccessEntry = Schemas["AccessEntry"];
export type Account = Schemas["Account"];
export type APIToken = Schemas["APIToken"];
export type Application = Schemas["Application"];
export type Availability = Schemas["Availability"];
export type Change = Schemas["Change"];
export type Check = Schemas["Validation"]["checks"][number];
export type Clone = Schemas["Clone"];
export type CloneInstance = Schemas["CloneInstance"];
export type Cluster = Schemas["Cluster"];
export type ErrorBody = Schemas["Error"];
export type Explanation = Schemas["Explanation"];
export type Forecast = Schemas["Forecast"];
export type Group = Schemas["Group"];
export type HistoryEntry = Schemas["HistoryEntry"];
export type Incident = Schemas["Incident"];
export type Interface = Schemas["Interface"];
export type Line = Schemas["Line"];
export type Member = Schemas["Member"];
export type Migration = Schemas["Migration"];
export type MigrationKind = Schemas["MigrationKind"];
export type MigrationResult = Schemas["MigrationResult"];
export type Network = Schemas["Network"];
export type NewResource = Schemas["NewResource"];
export type Node = Schemas["Node"];
export type Overview = Schemas["Overview"];
export type Plan = Schemas["Plan"];
export type Problem = Schemas["Problem"];
export type Property = Schemas["Property"];
export type Quorum = Schemas["Quorum"];
export type Resource = Schemas["Resource"];
export type ResourceType = Schemas["ResourceType"];
export type Session = Schemas["Session"];
export type State = Schemas["State"];
export type Survival = Overview["survives"][number];
export type Timing = Schemas["Timing"];
export type TimingChoice = Schemas["TimingChoice"];
export type Validation = Schemas["Validation"];
export type Value = Schemas["Value"];
export type Values = Schemas["Values"];
export type WhatIf = Schemas["WhatIf"];
