package auth

import (
	"encoding/binary"
	"time"
)

// TimeRequest returns an AS-REQ, framed for TCP, for a principal that is unlikely to exist. The
// KDC's error response contains its current time.
func TimeRequest(realm string, now time.Time) ([]byte, error) {
	const asReq, nonce = 10, 4711
	b := newBuilder()
	b.in(appTag(asReq), func(b builder) {
		b.in(tagSequence, func(b builder) {
			b.int(1, krbVersion)
			b.int(2, asReq)
			b.in(ctxTag(4), func(b builder) {
				b.in(tagSequence, func(b builder) {
					b.in(ctxTag(0), func(b builder) { b.in(tagBitString, func(b builder) { b.AddBytes(make([]byte, 5)) }) })
					b.principal(1, principal{1, []string{"clusd-time"}})
					b.text(ctxTag(2), realm)
					b.principal(3, principal{2, []string{"krbtgt", realm}})
					b.stamp(5, now.Add(time.Hour))
					b.int(7, nonce)
					b.in(ctxTag(8), func(b builder) {
						b.in(tagSequence, func(b builder) { b.AddASN1Int64(int64(etypeAES256)) })
					})
				})
			})
		})
	})
	msg, err := b.Bytes()
	if err != nil {
		return nil, err
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(msg))), msg...), nil //nolint:gosec // a few hundred bytes
}

// TimeAnswer reads the time of a KRB-ERROR that came over TCP, RFC 4120 5.9.1.
func TimeAnswer(answer []byte) (time.Time, error) {
	const krbError = 30
	d := newDER(answer[min(4, len(answer)):])
	app := d.sub(appTag(krbError))
	seq := app.sub(tagSequence)
	seq.explicit(0)
	seq.explicit(1)
	seq.optional(2) // ctime
	seq.optional(3) // cusec
	stamp := seq.explicit(4)
	return stamp.stamp(), d.err("KRB-ERROR")
}
