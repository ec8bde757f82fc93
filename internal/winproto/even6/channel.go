package even6

import (
	"encoding/binary"
	"math"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/opnums/win32"
)

// getChannelList implements [MS-EVEN6] 3.1.4.20.
func getChannelList(c *call, _ *flagsIn, out *namesOut) error {
	out.Names = c.Provider.channelNames()
	out.Count = uint32(len(out.Names))
	return nil
}

// getChannelConfig implements [MS-EVEN6] 3.1.4.21. The settings of files and buffers are empty,
// because a channel has neither.
func getChannelConfig(c *call, in *nameIn, out *variantsOut) error {
	channel := c.findChannel(in.Name)
	if channel == nil {
		return errChannelNotFound
	}
	const systemIsolation, admin, operational = 1, 0, 1
	kind, owner := uint32(operational), c.Provider.Name
	if channel.System {
		kind, owner = admin, ""
	}
	out.list = variants{
		true, // Enabled
		uint32(systemIsolation),
		kind,
		owner,
		channel.System,         // ClassicEventlog
		"",                     // Access
		false,                  // Retention: new events displace old ones
		false,                  // AutoBackup
		uint64(0),              // MaxSize
		"",                     // LogFilePath
		uint32(Verbose),        // Level
		uint64(math.MaxUint64), // Keywords
		uuid.UUID{},            // ControlGuid
		uint64(0),              // BufferSize
		uint32(0),              // MinBuffers
		uint32(0),              // MaxBuffers
		uint32(0),              // Latency
		uint32(0),              // ClockType: the system's time
		uint32(0),              // SIDType: events have no SID
		[]string{c.Provider.Name},
		uint32(0), // FileMax
	}
	return nil
}

// openLogHandle implements [MS-EVEN6] 3.1.4.19.
func openLogHandle(c *call, in *nameIn, out *openLogOut) (err error) {
	if err = c.checkKind(in.Flags); err != nil {
		return err
	}
	channel := c.findChannel(in.Name)
	if channel == nil {
		return errChannelNotFound
	}
	out.Handle, err = c.newHandle(channel)
	return err
}

// logProperty is a BinXmlVariant ([MS-EVEN6] 2.2.18).
type logProperty struct {
	kind  uint32
	value uint64
}

// logProperties returns the properties of a log with the given events, by their IDs.
func logProperties(events []Event) []logProperty {
	var created, written, oldest uint64
	if len(events) > 0 {
		created = fileTime(events[0].Time)
		written = fileTime(events[len(events)-1].Time)
		oldest = events[0].Record
	}
	return []logProperty{
		{typeFileTime, created},
		{typeFileTime, written}, // the last access
		{typeFileTime, written},
		{typeUint64, 0}, // the file's size
		{typeUint32, 0}, // its attributes
		{typeUint64, uint64(len(events))},
		{typeUint64, oldest},
		{typeBool, 0}, // it is never full
	}
}

// getLogFileInfo implements [MS-EVEN6] 3.1.4.15.
func getLogFileInfo(c *call, in *logFileInfoIn, out *logFileInfoOut) error {
	const variantSize = 16
	channel, err := objectOf[*Channel](c, in.Log)
	if err != nil {
		return err
	}
	if in.Property >= uint32(len(logProperties(nil))) {
		return win32.ErrInvalidParameter
	}
	out.Length = variantSize
	if in.Size < variantSize {
		return win32.ErrInsufficientBuffer
	}
	if err = c.rpc.TakeTurn(); err != nil {
		return err
	}
	events, err := c.source.Read(Selection{Limit: math.MaxInt, Match: func(e *Event) bool { return e.Channel == channel }})
	if err != nil {
		return err
	}
	p := logProperties(events)[in.Property]
	binary.LittleEndian.PutUint64(out.Buffer, p.value)
	binary.LittleEndian.PutUint32(out.Buffer[12:], p.kind)
	return nil
}
