package mscluster

import (
	"errors"
	"fmt"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/winproto/refusal"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// Control codes that several classes share, without the byte that names the class.
const (
	getCharacteristics = 0x05
	getFlags           = 0x09
)

// maxControlOutput is the size of the output buffer that a control code is told of.
const maxControlOutput = 1 << 20

// control runs a control code. If the code lacks the byte that names the class, that of o is used.
func (c *call) control(o admin.Object, code uint32, in []byte) ([]byte, error) {
	if code>>24 == 0 {
		code |= uint32(admin.ControlObject(o.Class)) << 24
	}
	return c.Control(admin.ControlRequest{Target: o, Code: code, Input: in, OutputSize: maxControlOutput})
}

// number runs a control code whose output is a DWORD.
func (c *call) number(o admin.Object, code uint32) (uint32, error) {
	out, err := c.control(o, code, nil)
	return uint32(property.Number(out)), err
}

// strings runs a control code whose output is a list of strings.
func (c *call) strings(o admin.Object, code uint32) ([]string, error) {
	out, err := c.control(o, code, nil)
	return append([]string{}, registry.DecodeMultiSZ(out)...), err
}

func numberColumn(name string, code uint32) column {
	return columns(name, func(c *call, r row) (values, error) {
		n, err := c.number(r.Object, code)
		return values{n}, err
	})
}

func stringsColumn(name string, code uint32) column {
	return columns(name, func(c *call, r row) (values, error) {
		list, err := c.strings(r.Object, code)
		return values{list}, err
	})
}

// objectColumns returns the columns of a node, group, network or interface, and those given.
func objectColumns(more ...column) []column {
	return append(more, idColumn(), privateColumn(), numberColumn("Flags", getFlags), numberColumn("Characteristics", getCharacteristics))
}

func idColumn() column {
	return columns("Id Caption", func(_ *call, r row) (values, error) { return values{r.ID, r.Name}, nil })
}

// stateColumn returns the column State.
func stateColumn(state func(*admin.Session, admin.Object) (uint32, error)) column {
	return columns("State", func(c *call, r row) (values, error) {
		n, err := state(c.Session, r.Object)
		return values{n}, err
	})
}

// sends returns a method that sends a control code. Its input is a string argument, or nothing if
// parameter is empty.
func sends(code uint32, parameter string) method {
	return changes(func(m *invocation) error {
		var in []byte
		if parameter != "" {
			in = registry.EncodeSZ(arg[string](m, parameter))
		}
		_, err := m.control(m.self.Object, code, in)
		return err
	})
}

// executeControl returns the method Execute*Control. The control code decides which access it needs.
func executeControl() method {
	return method{readOnly: true, run: func(m *invocation) (err error) {
		code := uint32(arg[int32](m, "ControlCode"))
		info := admin.Controls(m.self.Class)[code]
		m.audited = info.Action != ""
		m.mention(fmt.Sprintf("0x%08x", code))
		if code&admin.ControlModifies != 0 || info.NeedsAll {
			err = m.admitChange()
		} else if info.NeedsBackup {
			err = m.Admit(clusdb.StateReadOnly, admin.LevelBackup)
		}
		request := admin.ControlRequest{Target: m.self.Object, Code: code, Input: arg[[]byte](m, "InputBuffer"), OutputSize: maxControlOutput}
		if err != nil {
			m.AskControl(request)
			return err
		}
		var out []byte
		err = m.inTurn(m.ns.server.probes, func() (failed error) {
			out, failed = m.Control(request)
			return failed
		})
		if errors.Is(err, win32.ErrInvalidFunction) {
			m.refuse(refusal.Control, fmt.Sprintf("%s 0x%08x", m.operation, code))
		}
		if err != nil && !errors.Is(err, win32.ErrResourcePropertiesStored) {
			return err
		}
		return errors.Join(m.out.Set("OutputBuffer", append([]byte{}, out...)), m.out.Set("OutputBufferSize", len(out)))
	}}
}
