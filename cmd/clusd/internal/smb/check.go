package smb

import "context"

// CheckMachine returns an error with advice if this machine lacks something that a Server needs.
func CheckMachine(ctx context.Context) error { return checkSamba(ctx) }
