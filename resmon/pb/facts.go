package pb

import (
	"encoding/json"

	"clusd/resmon/types"
)

// FromFacts encodes the facts of a State. It returns "" if there are none.
func FromFacts(f types.Facts) string {
	data, err := json.Marshal(f)
	if err != nil || string(data) == "{}" {
		return ""
	}
	return string(data)
}

// ToFacts decodes the facts of a State. It returns nil if there are none, as from an earlier host.
func ToFacts(text string) *types.Facts {
	facts := &types.Facts{}
	if text == "" || json.Unmarshal([]byte(text), facts) != nil {
		return nil
	}
	return facts
}
