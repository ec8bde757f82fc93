package httpapi

import (
	"time"

	"clusd/internal/api/control"
	"clusd/internal/api/recording"
	"clusd/internal/api/report"
	"clusd/internal/frontend/ops"
	"clusd/opnums/admin"
	"clusd/opnums/client"
)

// windowsRoutes returns the operations of clusctl windows. A client collects a report in pages,
// because a whole one could take much of a node's memory.
func windowsRoutes() []route {
	start := recording.StartRequest{Seconds: uint32(recording.DefaultDuration / time.Second)}
	return []route{
		changes("POST /windows/check", "checkWindows", forward(control.CheckWindows, report.WindowsRequest{})).withBody(),
		{
			pattern: "GET /windows/recording", name: "getRecording", need: admin.LevelAll, unaudited: true,
			handle: forward(control.ReadRecordingStatus, control.None{}),
		},
		changes("POST /windows/recording/start", "startRecording", forward(control.StartRecording, start)).withBody(),
		changes("POST /windows/recording/stop", "stopRecording", forward(control.StopRecording, control.None{})),
		changes("POST /windows/recording/page", "readRecording", forward(control.ReadRecording, recording.PageRequest{})).withBody(),
	}
}

// forward returns a handler that sends its body as a control code. The body overrides defaults.
func forward[Request, Reply any](code control.JSON[Request, Reply], defaults Request) handler {
	return func(c *call) (any, error) {
		request := defaults
		if err := c.decode(&request); err != nil {
			return nil, err
		}
		var reply Reply
		err := c.withClient(c.ctx, func(rpc *client.Client) error { return ops.Call(rpc, code, request, &reply) })
		return reply, fromClient(err)
	}
}
