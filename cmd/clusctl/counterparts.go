package main

// counterparts names clusctl's command for one that users guess, or know from Pacemaker's tools. In
// a key, the first of a set of synonyms stands for all.
var counterparts = map[string]string{
	"clusctl node standby":      "node drain",
	"clusctl node unstandby":    "node resume",
	"clusctl node online":       "node resume",
	"clusctl resource move":     "group move",
	"clusctl resource migrate":  "group move",
	"clusctl resource ban":      "resource owners",
	"clusctl resource cleanup":  "group online",
	"clusctl resource enable":   "resource online",
	"clusctl resource disable":  "resource offline",
	"clusctl resource manage":   "resource maintenance",
	"clusctl resource unmanage": "resource maintenance",
	"clusctl resource update":   "resource set",
	"clusctl resource describe": "type show",
	"clusctl cluster setup":     "cluster create",

	"clusctl alert create":           "alert set",
	"clusctl checkpoint show":        "checkpoint list",
	"clusctl cluster list":           "login list",
	"clusctl cluster access create":  "cluster access grant",
	"clusctl database":               "postgres",
	"clusctl databases":              "postgres list",
	"clusctl db":                     "postgres",
	"clusctl dep list":               "dep show",
	"clusctl fileserver move":        "group move",
	"clusctl fileserver offline":     "group offline",
	"clusctl fileserver online":      "group online",
	"clusctl fileserver start":       "group online",
	"clusctl fileserver stop":        "group offline",
	"clusctl login create":           "login",
	"clusctl logs":                   "log",
	"clusctl node rm":                "node evict",
	"clusctl postgres backup create": "postgres backup now",
	"clusctl postgres failover":      "clone switchover",
	"clusctl postgres move":          "clone switchover",
	"clusctl postgres offline":       "clone offline",
	"clusctl postgres online":        "clone online",
	"clusctl postgres start":         "clone online",
	"clusctl postgres stop":          "clone offline",
	"clusctl role":                   "group",
	"clusctl share":                  "fileserver",
}

const usersHint = "clusctl fileserver user manages the users of a file server; for an account of the cluster, run clusd user on each node"

// pointers is like counterparts, for guesses that no single command answers.
var pointers = map[string]string{
	"clusctl account":            usersHint,
	"clusctl application create": "clusctl apply creates any application, and so do postgres create and fileserver create",
	"clusctl application rm":     "use clusctl postgres rm, fileserver rm, clone rm, or group rm --resources",
	"clusctl backup list":        "a backup is a file: clusctl backup show describes one",
	"clusctl backup rm":          "a backup is a file: delete that",
	"clusctl cluster create":     "clusctl node add adds a node, and cluster create builds a new cluster", // for the synonym add
	"clusctl cluster rm":         "clusctl node evict removes a node, and cluster shutdown stops them all",
	"clusctl disk create":        "clusctl disk replicate creates a replicated disk, and disk add takes a shared one",
	"clusctl user":               usersHint,
	"clusctl users":              usersHint,
}
