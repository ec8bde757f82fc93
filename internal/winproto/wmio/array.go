package wmio

import "crypto/rand"

// The values of bObjectType ([MS-WMI] 2.2.14.1).
const (
	packetClass           = 1
	packetInstance        = 2
	packetInstanceNoClass = 3
)

// ArrayWriter builds the ObjectArray structures of a smart enumeration ([MS-WMI] 2.2.14) for one
// client. It sends each class only with the first instance, even across arrays. The zero value is
// ready.
type ArrayWriter struct {
	sent map[*classPart][16]byte // the ID under which the client knows the class
}

// Array returns the ObjectArray of the objects.
func (w *ArrayWriter) Array(objects []Encoded) []byte {
	const header1, header2, header3 = 26, 8, 12
	size := header1 + header2 + header3
	for _, o := range objects {
		size += 33 + o.OwnSize()
	}
	b := append(make([]byte, 4, size), "WBEMDATA"...)
	b = appendHeader(b, header1)
	b = append(b, 0, 0, 0, 0, 1, 1) // no flags, version 1, the answer to Next
	b = appendHeader(b, header2)
	b = le.AppendUint32(appendHeader(b, header3), uint32(len(objects)))
	for _, o := range objects {
		b = w.appendPacket(b, o)
	}
	setDataSize(b[12:], header1-12)
	setDataSize(b[header1:], header2)
	setDataSize(b[header1+header2:], header3)
	return b
}

// appendPacket appends a WBEM_DATAPACKET_OBJECT.
func (w *ArrayWriter) appendPacket(b []byte, o Encoded) []byte {
	const packetHeader, classHeader, instanceHeader = 9, 8, 24
	start := len(b)
	b = appendHeader(b, packetHeader)
	header := instanceHeader
	switch id, known := w.sent[o.class]; {
	case o.class == nil:
		header = classHeader
		b = o.appendBlock(appendHeader(append(b, packetClass), header))
	case known:
		b = append(appendHeader(append(b, packetInstanceNoClass), header), id[:]...)
		b = append(append(b, o.head...), o.body...)
	default:
		rand.Read(id[:])
		if w.sent == nil {
			w.sent = make(map[*classPart][16]byte)
		}
		w.sent[o.class] = id
		b = o.appendBlock(append(appendHeader(append(b, packetInstance), header), id[:]...))
	}
	setDataSize(b[start:], packetHeader)
	setDataSize(b[start+packetHeader:], header)
	return b
}

// appendHeader appends the size of a header, and room for the size of the data after the header.
func appendHeader(b []byte, size int) []byte {
	return append(le.AppendUint32(b, uint32(size)), 0, 0, 0, 0)
}

// setDataSize completes the header at the start of b. The data begin at b[dataStart].
func setDataSize(b []byte, dataStart int) { le.PutUint32(b[4:], uint32(len(b)-dataStart)) }
