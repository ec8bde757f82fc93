package replay

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/sd"
	"clusd/internal/api/recording"
	"clusd/internal/frontend/recorder"
	"clusd/msrpc/ndr"
	"clusd/opnums"
	"clusd/opnums/proplist"
)

// maxRequestBytes limits the buffers of one request, whatever sizes a file claims.
const maxRequestBytes = 4 << 20

// encoder builds one request.
type encoder struct {
	*mapping
	room int // what is left of maxRequestBytes
}

// encodeRequest returns the stub of a recorded call for the target, or why there is none.
func (m *mapping) encodeRequest(call *recording.Call) ([]byte, error) {
	if call.Opnum == nil || call.In == nil {
		return nil, errors.New("the recording lacks the request")
	}
	method := recorder.ClusAPIMethod(*call.Opnum, call.Version)
	if method == nil {
		return nil, fmt.Errorf("version %d has no opnum %d", call.Version, *call.Opnum)
	}
	request := reflect.New(reflect.TypeOf(method.In))
	e := encoder{m, maxRequestBytes}
	if err := e.fillStruct(request.Elem(), call.In); err != nil {
		return nil, err
	}
	return ndr.Append(nil, formatOf(call), request.Interface())
}

func (e *encoder) fillStruct(v reflect.Value, data json.RawMessage) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(data, &fields); err != nil {
		return err
	}
	valueType := -1 // the bytes beside a Type are the data of a registry value
	if t, ok := fields["Type"]; ok && json.Unmarshal(t, &valueType) != nil {
		valueType = -1
	}
	for f, field := range v.Fields() {
		if err := e.fill(field, fields[f.Name], valueType); err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	for f, field := range v.Fields() { // a longer name may have enlarged a buffer
		_, size, sized := strings.Cut(f.Tag.Get("ndr"), "size=")
		if count := v.FieldByName(size); sized && count.CanUint() && field.Len() > 0 {
			count.SetUint(uint64(field.Len()))
		}
	}
	return nil
}

// fill sets v to a recorded value. valueType is the type of a registry value, or negative.
func (e *encoder) fill(v reflect.Value, data json.RawMessage, valueType int) error {
	switch t := v.Type(); {
	case data == nil, string(data) == "null":
		return nil
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		return e.fill(v.Elem(), data, valueType)
	case t.Kind() == reflect.Struct:
		return e.fillStruct(v, data)
	case isHandle(t):
		h, ok := e.handles[strings.Trim(string(data), `"`)]
		if !ok {
			return errors.New("the replay has not opened this handle")
		}
		v.Set(reflect.ValueOf(h).Convert(t))
		return nil
	case t == reflect.TypeFor[[]byte](), t == reflect.TypeFor[[]uint16]():
		return e.fillBytes(v, data, valueType)
	}
	if err := json.Unmarshal(data, v.Addr().Interface()); err != nil {
		return err
	}
	switch text := v.Addr().Interface().(type) {
	case *string:
		*text = e.text(*text)
	case *[]string:
		for i := range *text {
			(*text)[i] = e.text((*text)[i])
		}
	}
	return nil
}

func (e *encoder) fillBytes(v reflect.Value, data json.RawMessage, valueType int) error {
	var b recording.Buffer
	if err := json.Unmarshal(data, &b); err != nil {
		return err
	}
	if b.Withheld && valueType < 0 {
		return errors.New("the recording withholds it")
	}
	encoded, err := e.buffer(&b, terminators[registry.ValueType(valueType)])
	if v.Type().Elem().Kind() == reflect.Uint8 {
		v.SetBytes(encoded)
		return err
	}
	units := make([]uint16, len(encoded)/2)
	for i := range units {
		units[i] = binary.LittleEndian.Uint16(encoded[2*i:])
	}
	v.Set(reflect.ValueOf(units))
	return err
}

// The number of NULs at the end of the registry types and property syntaxes that are text.
var (
	terminators         = map[registry.ValueType]int{registry.TypeSZ: 1, registry.TypeExpandSZ: 1, registry.TypeMultiSZ: 2} //nolint:exhaustive // the others have none
	propertyTerminators = map[uint32]int{
		uint32(proplist.SyntaxSZ): 1, uint32(proplist.SyntaxExpandSZ): 1, uint32(proplist.SyntaxMultiSZ): 2, proplist.SyntaxSecret: 1,
	}
)

// buffer encodes b. A withheld text becomes letters x, and any other withheld value becomes bytes x.
// nuls is 0 unless the value is a text.
func (e *encoder) buffer(b *recording.Buffer, nuls int) (data []byte, err error) {
	if e.room -= b.Size; b.Size < 0 || e.room < 0 {
		return nil, fmt.Errorf("its buffers exceed %d MiB", maxRequestBytes>>20)
	}
	switch {
	case b.Withheld && nuls > 0:
		data = bytes.Repeat([]byte("x\x00"), max(b.Size/2-nuls, 0))
	case b.Withheld:
		data = bytes.Repeat([]byte("x"), b.Size)
	case b.Number != nil:
		data = binary.LittleEndian.AppendUint64(nil, *b.Number)[:min(b.Size, 8)]
	case b.Text != nil:
		return e.texts(b), nil
	case b.SDDL != "":
		data, err = descriptor(b.SDDL)
	case b.Properties != nil:
		return e.properties(b)
	case b.Batch != nil:
		return e.batch(b.Batch) // a batch has no padding
	default:
		data, err = hex.DecodeString(b.Hex)
	}
	return padded(data, b.Size), err
}

// padded returns data with at least size bytes. The result is not nil.
func padded(data []byte, size int) []byte {
	result := make([]byte, max(size, len(data)))
	copy(result, data)
	return result
}

// texts encodes strings with as much padding as the recorded ones had.
func (e *encoder) texts(b *recording.Buffer) []byte {
	var recorded, live []byte
	for _, text := range b.Text {
		recorded, live = proplist.AppendText(recorded, text), proplist.AppendText(live, e.text(text))
	}
	return padded(live, len(live)+b.Size-len(recorded))
}

func descriptor(sddl string) ([]byte, error) {
	d, err := sd.ParseSDDL(sddl)
	if err != nil {
		return nil, err
	}
	return d.Marshal()
}

func (e *encoder) properties(b *recording.Buffer) ([]byte, error) {
	var list []proplist.Property
	for _, p := range b.Properties {
		data, err := e.buffer(&p.Buffer, propertyTerminators[p.Syntax])
		if err != nil {
			return nil, fmt.Errorf("property %s: %w", p.Name, err)
		}
		if p.Name != "" || len(list) == 0 {
			list = append(list, proplist.Property{Name: p.Name})
		}
		last := &list[len(list)-1]
		last.Values = append(last.Values, proplist.Value{Syntax: proplist.Syntax(p.Syntax), Data: data})
	}
	const endMark = 4 // not every client sends the second one
	data := proplist.Append(nil, list)
	if len(data) == b.Size+endMark {
		return data[:b.Size], nil
	}
	return padded(data, b.Size), nil
}

func (e *encoder) batch(recorded []recording.Command) ([]byte, error) {
	commands := make([]opnums.BatchCommand, len(recorded))
	for i, c := range recorded {
		data, err := e.buffer(&c.Buffer, terminators[registry.ValueType(c.Type)])
		if err != nil {
			return nil, fmt.Errorf("command %d: %w", i+1, err)
		}
		commands[i] = opnums.BatchCommand{Type: opnums.BatchType(c.Command), ValueType: c.Type, Name: e.text(c.Name), Data: data}
	}
	return opnums.AppendBatch(nil, commands), nil
}
