package control

import "clusd/internal/api/application"

// Codes of the cluster that read applications and their incidents.
var (
	ListApplications = JSON[application.ListRequest, application.Page]{Code: 0x07200721, Access: Read}
	ListIncidents    = JSON[application.Question, []application.Incident]{Code: 0x07200725, Access: Read}
)
