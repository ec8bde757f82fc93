package csvp

import (
	"fmt"
	"maps"
	"sync/atomic"
	"time"
	"unicode/utf16"

	"clusd/internal/cluster/audit"
	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc/ndr"
	"clusd/opnums/admin"
)

var (
	iidLog    = dcom.MustGUID("85923ca7-1b6b-4e83-a2e4-f5ba3bfbb8a3")
	iidLogEx  = dcom.MustGUID("bd7c23c2-c805-457c-8f86-d17fe6b9d19f")
	iidLogEx2 = dcom.MustGUID("2510ea7d-c355-40c9-852c-e3b1b1338d67")
	iidLogEx3 = dcom.MustGUID("e6d3c166-560f-4b58-b31a-fdea05fb606f")
)

// The values of ClusterLogExFlag and ClusterLogType ([MS-CSVP] 2.2.25 and 2.2.28).
const (
	flagLocalTime = 1
	flagSkipState = 2

	typeCluster    = 0
	typeHealth     = 1
	typeClusterSet = 2
	typeNetwork    = 3
	typeNetft      = 4
)

// logObject is an instance of the class ClusterLog.
type logObject struct {
	*Server
	last atomic.Pointer[bstr] // the path that GenerateLogEx returned last
}

// bstr is a FLAGGED_WORD_BLOB ([MS-OAUT] 2.2.23.1).
type bstr struct {
	Bytes, Count uint32
	Units        []uint16 `ndr:"size=Count"`
}

func newBSTR(s string) *bstr {
	units := utf16.Encode([]rune(s))
	n := uint32(len(units)) //nolint:gosec // a short path
	return &bstr{Bytes: 2 * n, Count: n, Units: units}
}

type (
	spanIn struct{ Minutes uint32 }
	exIn   struct {
		Minutes uint32
		Flags   ndr.Enum
	}
	networkIn struct {
		Minutes, Level uint32
		Flags          ndr.Enum
	}
	typedIn struct {
		Type      ndr.Enum
		Minutes   uint32
		Flags     ndr.Enum
		NoCollate uint32 // ignored: there is always one file
	}
	pathOut struct {
		Path   *bstr `ndr:"unique"`
		Result dcom.HRESULT
	}
	pathsOut struct {
		Path   *bstr `ndr:"unique"`
		All    *bstr `ndr:"unique"` // separated by semicolons
		Result dcom.HRESULT
	}
	countOut struct {
		Count  uint32
		Result dcom.HRESULT
	}
)

// logInterfaces returns IClusterLog and its extensions ([MS-CSVP] 3.12 and 3.18 to 3.20).
func logInterfaces() []*dcom.Interface {
	whole := func(flags ndr.Enum) dcom.Method {
		return generator(func(*struct{}) typedIn { return typedIn{Flags: flags} })
	}
	span := func(flags ndr.Enum) dcom.Method {
		return generator(func(in *spanIn) typedIn { return typedIn{Minutes: in.Minutes, Flags: flags} })
	}
	of := func(kind ndr.Enum) dcom.Method {
		return generator(func(in *exIn) typedIn { return typedIn{Type: kind, Minutes: in.Minutes, Flags: in.Flags} })
	}
	ex := map[uint16]dcom.Method{
		3: of(typeCluster), 4: of(typeHealth), 5: of(typeClusterSet), 7: dcom.Handle(exportPerformanceHistory), 8: of(typeNetft),
		6: generator(func(in *networkIn) typedIn { return typedIn{Type: typeNetwork, Minutes: in.Minutes, Flags: in.Flags} }),
	}
	ex2 := maps.Clone(ex)
	ex2[9], ex2[10], ex2[11] = dcom.Handle(generateLogEx), dcom.Handle(getCountLogs), dcom.Handle(getLogFilePath)
	ex3 := maps.Clone(ex2)
	ex3[12] = dcom.Handle(generateLogEx2)
	ex3[17] = ex3[12] // the specification's text has opnum 17, and its IDL has 12
	return []*dcom.Interface{
		{Name: "IClusterLog", IID: iidLog, Methods: map[uint16]dcom.Method{3: whole(0), 4: span(0), 5: whole(flagLocalTime), 6: span(flagLocalTime)}},
		{Name: "IClusterLogEx", IID: iidLogEx, Methods: ex},
		{Name: "IClusterLogEx2", IID: iidLogEx2, Methods: ex2},
		{Name: "IClusterLogEx3", IID: iidLogEx3, Methods: ex3},
	}
}

// generator creates a method that writes the log which request describes.
func generator[In any](request func(*In) typedIn) dcom.Method {
	return dcom.Handle(func(c *dcom.Call, o *logObject, in *In, out *pathOut) error {
		*out = o.generate(c, request(in))
		return nil
	})
}

// generate writes a log file and returns its path below the server's name. A span of 0 minutes means
// the whole log.
func (s *Server) generate(c *dcom.Call, in typedIn) pathOut {
	const method = "GenerateClusterLog"
	if err := s.require(c, method, admin.LevelRead); err != nil {
		return pathOut{Result: dcom.ResultOf(err)}
	}
	f := logFile{zone: time.UTC, state: in.Flags&flagSkipState == 0}
	switch in.Type {
	case typeCluster:
		f.kind = "cluster"
	case typeNetwork:
		f.kind, f.subsystem = "network", "detect"
	case typeNetft:
		f.kind, f.subsystem = "netft", "detect"
	default: // clusd has neither the Health Service nor cluster sets
		return pathOut{Result: s.unsupported(c, refusal.Method, fmt.Sprint("log of type ", in.Type))}
	}
	if in.Flags&flagLocalTime != 0 {
		f.zone = time.Local
	}
	if in.Minutes > 0 { // in seconds, because the largest span overflows a Duration
		now := time.Now()
		f.since = time.Unix(now.Unix()-60*int64(in.Minutes), int64(now.Nanosecond()))
	}
	name, err := s.write(c.Context(), f)
	if err != nil {
		s.cfg.Logger.Warn().Err(err).Msg("failed to write the cluster log for a client")
		return pathOut{Result: errWriteFault}
	}
	audit.Write(&s.cfg.Audit, &audit.Record{
		Who: audit.Caller(c.Identity, c.Remote, method), Outcome: audit.Done, What: "write the log of node " + s.cfg.NodeName,
		Fields: []audit.Field{{Key: "file", Value: name}},
	})
	return pathOut{Path: newBSTR(s.cfg.Share + `\` + name)}
}

func exportPerformanceHistory(c *dcom.Call, o *logObject, _ *struct{}, out *pathOut) error {
	out.Result = o.unsupported(c, refusal.Method, "ExportClusterPerformanceHistory")
	return nil
}

func generateLogEx(c *dcom.Call, o *logObject, in *typedIn, out *pathOut) error {
	*out = o.generate(c, *in)
	o.last.Store(out.Path)
	return nil
}

func generateLogEx2(c *dcom.Call, o *logObject, in *typedIn, out *pathsOut) error {
	var one pathOut
	err := generateLogEx(c, o, in, &one)
	*out = pathsOut{Path: one.Path, All: one.Path, Result: one.Result}
	return err
}

func getCountLogs(_ *dcom.Call, o *logObject, _ *struct{}, out *countOut) error {
	if o.last.Load() != nil {
		out.Count = 1
	}
	return nil
}

func getLogFilePath(_ *dcom.Call, o *logObject, in *struct{ Index uint32 }, out *pathOut) error {
	if out.Path = o.last.Load(); out.Path == nil || in.Index > 0 {
		*out = pathOut{Result: dcom.OutOfMemory} // as [MS-CSVP] 3.19.4.3 requires
	}
	return nil
}
