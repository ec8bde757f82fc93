package control

import "clusd/internal/api/fileserver"

// Codes of the cluster for file servers.
var (
	CheckFileServer  = JSON[fileserver.CheckRequest, []fileserver.Survey]{Code: 0x07200d41, Access: AllUnaudited}
	ReadFileServer   = JSON[string, fileserver.Answer]{Code: 0x07200d45, Access: AllUnaudited} // takes the name of the server
	ChangeFileServer = JSON[fileserver.Request, fileserver.Answer]{Code: 0x07600d4a, Access: All}
)

// SurveyFileServer asks the type File Server whether one node can run a server.
const SurveyFileServer = 0x02000d41
