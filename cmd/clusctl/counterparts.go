package main

// counterparts names clusctl's command for one that users know from Pacemaker's tools.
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
}
