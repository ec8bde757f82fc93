import {
  AppWindow,
  Bell,
  Boxes,
  ClipboardCheck,
  Copy,
  FileCode,
  Gauge,
  History,
  Layers,
  Magnet,
  Network,
  Scale,
  ScrollText,
  Server,
  Settings,
  Users,
} from "lucide-preact";

/** The entries of the navigation. Typing g and then the key opens the page. */
export const sections = [
  { page: "", title: "Applications", key: "p", icon: AppWindow },
  { page: "overview", title: "Overview", key: "o", icon: Gauge },
  { page: "groups", title: "Groups", key: "g", icon: Layers },
  { page: "resources", title: "Resources", key: "r", icon: Boxes },
  { page: "clones", title: "Clones", key: "c", icon: Copy },
  { page: "rules", title: "Affinity rules", key: "f", icon: Magnet },
  { page: "nodes", title: "Nodes", key: "n", icon: Server },
  { page: "networks", title: "Networks", key: "w", icon: Network },
  { page: "quorum", title: "Quorum", key: "q", icon: Scale },
  { page: "timeline", title: "Timeline", key: "t", icon: History },
  { page: "validation", title: "Validation", key: "v", icon: ClipboardCheck },
  { page: "logs", title: "Logs", key: "l", icon: ScrollText },
  { page: "manifest", title: "Manifest", key: "m", icon: FileCode },
  { page: "alerts", title: "Alerts", key: "e", icon: Bell },
  { page: "access", title: "Access", key: "a", icon: Users },
  { page: "cluster", title: "Settings", key: "s", icon: Settings },
];

const parents: Record<string, string> = {
  applications: "",
  disks: "resources",
  interfaces: "networks",
};

/** Returns the page of the navigation entry that a page belongs to. */
export const sectionOf = (page: string) => parents[page] ?? page;
