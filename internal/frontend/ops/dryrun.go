package ops

import (
	"errors"
	"fmt"

	"clusd/internal/api/control"
	"clusd/internal/api/forecast"
	"clusd/opnums/client"
)

// ErrNoDryRun means that the server has not begun a dry run, so nothing was checked.
var ErrNoDryRun = errors.New("there is no forecast")

// DryRun calls change while the client acts on a copy of the cluster, and returns the effects. The
// error is the one that the change would meet, or wraps ErrNoDryRun.
func DryRun(c *client.Client, change func(*client.Client) error) (*forecast.Forecast, error) {
	var run forecast.DryRun
	switch err := Call(c, control.BeginDryRun, control.None{}, &run); {
	case client.Unready(err):
		return nil, err
	case errors.Is(err, ErrNoBulk), err == nil && run.ID == "":
		return nil, fmt.Errorf("%w, because this server is not clusd or is an older version", ErrNoDryRun)
	case err != nil:
		return nil, fmt.Errorf("%w: %s", ErrNoDryRun, err.Error())
	}
	err := c.WithinDryRun(run.ID, func() error { return change(c) })
	f := forecast.New()
	if err == nil || errors.Is(err, client.Pending) || errors.Is(err, client.Later) {
		err = Call(c, control.ReadForecast, run, &f)
	}
	if !client.Lost(err) {
		_ = Call(c, control.EndDryRun, run, new(int)) // it also ends by itself
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}
