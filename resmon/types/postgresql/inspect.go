package postgresql

import "context"

func (s *supervisor) runInspections(context.Context) {}
