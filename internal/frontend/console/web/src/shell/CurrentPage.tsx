import { useErrorBoundary } from "preact/hooks";
import { messageOf } from "../api/client";
import { AccessPage } from "../pages/AccessPage";
import { AlertsPage } from "../pages/AlertsPage";
import { ApplicationPage } from "../pages/ApplicationPage";
import { ApplicationsPage } from "../pages/ApplicationsPage";
import { ClonesPage } from "../pages/ClonesPage";
import { ClusterPage } from "../pages/ClusterPage";
import { DisksPage } from "../pages/DisksPage";
import { GroupPage } from "../pages/GroupPage";
import { GroupsPage } from "../pages/GroupsPage";
import { LogsPage } from "../pages/LogsPage";
import { ManifestPage } from "../pages/ManifestPage";
import { MissingPage } from "../pages/MissingPage";
import { NetworkPropertiesPage } from "../pages/NetworkPropertiesPage";
import { NetworksPage } from "../pages/NetworksPage";
import { NodePage } from "../pages/NodePage";
import { NodesPage } from "../pages/NodesPage";
import { OverviewPage } from "../pages/OverviewPage";
import { QuorumPage } from "../pages/QuorumPage";
import { ResourcePage } from "../pages/ResourcePage";
import { ResourcesPage } from "../pages/ResourcesPage";
import { RulesPage } from "../pages/RulesPage";
import { TimelinePage } from "../pages/TimelinePage";
import { ValidationPage } from "../pages/ValidationPage";
import { cluster, groups, interfaces, networks, nodes, resources } from "../state/cluster";
import { Notice } from "../ui/Notice";

function sectionPage(page: string) {
  switch (page) {
    case "":
    case "applications":
      return <ApplicationsPage />;
    case "overview":
      return <OverviewPage />;
    case "groups":
      return <GroupsPage />;
    case "resources":
      return <ResourcesPage />;
    case "disks":
      return <DisksPage />;
    case "rules":
      return <RulesPage />;
    case "clones":
      return <ClonesPage />;
    case "nodes":
      return <NodesPage />;
    case "networks":
      return <NetworksPage />;
    case "quorum":
      return <QuorumPage />;
    case "timeline":
      return <TimelinePage />;
    case "validation":
      return <ValidationPage />;
    case "logs":
      return <LogsPage />;
    case "manifest":
      return <ManifestPage />;
    case "alerts":
      return <AlertsPage />;
    case "access":
      return <AccessPage />;
    case "cluster":
      return cluster.value && <ClusterPage cluster={cluster.value} />;
  }
}

/** Returns the page of an object, which an address may name by ID or by name. */
function objectPage(page: string, id: string) {
  switch (page) {
    case "applications":
      return <ApplicationPage id={id} />;
    case "groups": {
      const group = groups.find(id);
      return group && <GroupPage group={group} />;
    }
    case "resources": {
      const resource = resources.find(id);
      return resource && <ResourcePage resource={resource} />;
    }
    case "clones":
      return <ClonesPage name={id} />;
    case "logs":
      return id === "audit" ? <LogsPage audit /> : undefined;
    case "nodes": {
      const node = nodes.find(id);
      return node && <NodePage node={node} />;
    }
    case "networks":
    case "interfaces": {
      const object = (page === "networks" ? networks : interfaces).find(id);
      return object && <NetworkPropertiesPage object={object} />;
    }
  }
}

export function CurrentPage({ page, id }: { page: string; id: string }) {
  const [error] = useErrorBoundary((cause) => console.error(cause));
  if (error) {
    return (
      <div class="page">
        <Notice tone="bad">
          The console cannot show this page: {messageOf(error)}. Reload it.
        </Notice>
      </div>
    );
  }
  return (id ? objectPage(page, id) : sectionPage(page)) ?? <MissingPage />;
}
