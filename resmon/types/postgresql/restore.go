package postgresql

import (
	"context"
	"errors"
)

func (c *config) restores() bool { return false }

func (s *supervisor) restore(context.Context, directory) error { return errors.ErrUnsupported }
