package httpapi

import (
	"errors"
	"net/http"

	"clusd/opnums/win32"
)

// validate runs the cluster validation and returns its report.
func validate(c *call) (any, error) {
	r, err := c.Validate()
	if errors.Is(err, win32.ErrBusy) {
		err = newError(http.StatusConflict, win32.ErrBusy, "another validation is running: try again in half a minute")
	}
	return r, err
}
