package smb

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"iter"
	"math"
	"slices"
)

// Sizes in bytes.
const (
	headerSize      = 4        // of the frame around each SMB message
	maxLogonMessage = 65 << 10 // a session setup with the largest token
)

// frames yields the bytes of a connection until reading fails. It first passes each message of at
// most maxLogonMessage bytes to edit, which may change it in place or return a replacement. A longer
// message is yielded in parts.
func frames(r io.Reader, edit func(message []byte) []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		in := bufio.NewReaderSize(r, headerSize+maxLogonMessage)
		for {
			part, err := in.Peek(headerSize)
			if err != nil {
				return
			}
			// The header has a type and 24 bits of length ([MS-SMB2] 2.1).
			size := headerSize + int(binary.BigEndian.Uint32(part)&0xffffff)
			for left := size; left > 0; left -= len(part) {
				if part, err = in.Peek(min(left, in.Size())); err != nil {
					return
				}
				out := part
				if len(part) == size {
					out = editFrame(part, edit)
				}
				if !yield(out) {
					return
				}
				_, _ = in.Discard(len(part)) // buffered bytes cannot fail
			}
		}
	}
}

func editFrame(frame []byte, edit func([]byte) []byte) []byte {
	message := edit(frame[headerSize:])
	if message == nil {
		return frame
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...)
}

// Offsets and values in the headers of SMB2 ([MS-SMB2] 2.2.1) and SMB1 ([MS-CIFS] 2.2.3.1).
const (
	smb2Status, smb2Command, smb2Flags, smb2Next, smb2Header = 8, 12, 16, 20, 64
	smb2Setup, smb2Response, smb2Signed                      = 1, 1, 8

	smb1Command, smb1Status, smb1Flags, smb1Flags2, smb1Words, smb1AndX = 4, 5, 9, 10, 32, 33
	smb1Setup, smb1Response, smb1Unicode, smb1NoAndX                    = 0x73, 0x80, 0x8000, 0xff
)

// setup is a session setup request or response ([MS-SMB2] 2.2.5 and 2.2.6, [MS-SMB] 2.2.4.6).
type setup struct {
	message        []byte
	smb1, response bool

	// Positions in message. All are 0 if it has no security token, as in a refusal.
	start, end int // of the token
	lengthAt   int // of the field with the token's length
}

// parseSetup returns false unless m is a session setup.
func parseSetup(m []byte) (s setup, ok bool) {
	s.message = m
	switch {
	case len(m) >= smb2Header && bytes.HasPrefix(m, []byte("\xfeSMB")) && s.u16(smb2Command) == smb2Setup:
		s.response = m[smb2Flags]&smb2Response != 0
		offsetAt, fixed := 76, 88
		if s.response {
			offsetAt, fixed = 68, 72
		}
		if len(m) >= fixed && s.u16(offsetAt) >= fixed {
			s.findToken(s.u16(offsetAt), offsetAt+2)
		}
	case len(m) > smb1Words && bytes.HasPrefix(m, []byte("\xffSMB")) && m[smb1Command] == smb1Setup:
		s.smb1, s.response = true, m[smb1Flags]&smb1Response != 0
		words, lengthAt, fixed := byte(12), 47, 59 // with extended security
		if s.response {
			words, lengthAt, fixed = 4, 39, 43
		}
		if len(m) >= fixed && m[smb1Words] == words {
			s.findToken(fixed, lengthAt)
		}
	default:
		return s, false
	}
	return s, true
}

func (s *setup) u16(at int) int { return int(binary.LittleEndian.Uint16(s.message[at:])) }

func (s *setup) findToken(start, lengthAt int) {
	if end := start + s.u16(lengthAt); start < end && end <= len(s.message) {
		s.start, s.end, s.lengthAt = start, end, lengthAt
	}
}

// token returns the part of the message that is the security token. It may be empty.
func (s *setup) token() []byte { return s.message[s.start:s.end] }

// status returns the part of the message that is its NTSTATUS.
func (s *setup) status() []byte {
	if s.smb1 {
		return s.message[smb1Status:][:4]
	}
	return s.message[smb2Status:][:4]
}

// resizable reports whether the message has a token, and neither a signature nor a further command
// that a new token would break. SMB1 signs all messages once the connection has a session.
func (s *setup) resizable(hasSession bool) bool {
	switch {
	case s.end == 0:
		return false
	case s.smb1:
		return !hasSession && s.message[smb1AndX] == smb1NoAndX
	}
	return s.message[smb2Flags]&smb2Signed == 0 && binary.LittleEndian.Uint32(s.message[smb2Next:]) == 0
}

// withToken returns a copy of a resizable message with another token. It returns nil if the token
// is empty or does not fit.
func (s *setup) withToken(token []byte) []byte {
	m := slices.Concat(s.message[:s.start], token)
	if rest := s.message[s.end:]; s.smb1 && len(rest) > 0 {
		if s.u16(smb1Flags2)&smb1Unicode != 0 { // the strings after the token begin at an even offset
			rest = append(make([]byte, len(m)%2), rest[s.end%2:]...)
		}
		m = append(m, rest...)
	}
	size := len(m) - s.start
	if len(token) == 0 || size > math.MaxUint16 {
		return nil
	}
	binary.LittleEndian.PutUint16(m[s.lengthAt:], uint16(len(token)))
	if s.smb1 {
		binary.LittleEndian.PutUint16(m[s.start-2:], uint16(size)) // ByteCount
	}
	return m
}
