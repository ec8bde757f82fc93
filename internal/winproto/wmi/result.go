package wmi

import (
	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/wmio"
)

// outcome is the result of an operation that returns at most one value. Exported, it is an
// IWbemCallResult ([MS-WMI] 3.1.4.5).
type outcome struct {
	result   dcom.HRESULT
	object   *wmio.Encoded // of GetObject and ExecMethod
	path     string        // of PutInstance
	services *services     // of OpenNamespace
}

func (o *outcome) setObject(object *wmio.Object) error {
	encoded, err := new(wmio.Encoder).Encode(object)
	if err == nil {
		o.object = &encoded
	}
	return err
}

// deliver runs an operation and fills the slots that the client has passed. With returnImmediately
// the outcome goes only to the call result, even if it is an error.
func deliver(c *dcom.Call, f flags, direct, callResult *slot, operation func(*outcome) error) error {
	immediate := f.has(returnImmediately)
	if immediate && callResult == nil {
		return status(cim.InvalidParameter)
	}
	o := new(outcome)
	err := operation(o)
	if err != nil && !immediate {
		return err
	}
	o.result = resultOf(err)
	if callResult != nil {
		// If the account is over its quota, a change has been made although the call fails. Clients
		// face the same when a connection breaks.
		if callResult.Pointer, err = o.export(c); err != nil {
			return err
		}
	}
	switch {
	case immediate || direct == nil:
	case o.object != nil:
		direct.Pointer = objectPointer(*o.object)
	case o.services != nil:
		direct.Pointer, err = o.services.export(c)
	}
	return err
}

func (o *outcome) export(c *dcom.Call) (*dcom.InterfacePointer, error) {
	size := len(o.path)
	if o.object != nil {
		size += o.object.Size()
	}
	return c.Export(dcom.Object{Value: o, Interfaces: []dcom.GUID{iidCallResult}, Size: int64(size)}, iidCallResult)
}

// getObject returns NULL for a method that has no results.
func (o *outcome) getObject(_ *dcom.Call, _ *timeoutIn, out *pointerOut) error {
	if o.object != nil {
		out.Pointer = objectPointer(*o.object)
	}
	return o.result
}

func (o *outcome) getString(_ *dcom.Call, _ *timeoutIn, out *stringOut) error {
	switch {
	case o.result != dcom.OK:
		return o.result
	case o.path == "":
		return invalidOperation
	}
	out.String = newBSTR(o.path)
	return nil
}

func (o *outcome) getServices(c *dcom.Call, _ *timeoutIn, out *pointerOut) (err error) {
	if o.services == nil {
		return o.result
	}
	out.Pointer, err = o.services.export(c)
	return err
}

func (o *outcome) getStatus(_ *dcom.Call, _ *timeoutIn, out *numberOut) error {
	out.Number = uint32(o.result)
	return nil
}
