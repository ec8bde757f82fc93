package control

import "clusd/internal/api/recording"

// Codes of the cluster for the recording of clients' calls.
var (
	StartRecording      = JSON[recording.StartRequest, recording.Status]{Code: 0x07601102, Access: All}
	StopRecording       = JSON[None, recording.Status]{Code: 0x07601106, Access: All, Action: "stop recording the calls of clients"}
	ReadRecordingStatus = JSON[None, recording.Status]{Code: 0x07201109, Access: AllUnaudited}
	ReadRecording       = JSON[recording.PageRequest, recording.Page]{Code: 0x0720110d, Access: All}
)
