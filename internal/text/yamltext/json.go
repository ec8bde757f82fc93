package yamltext

import (
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
)

// jsonEscape matches a surrogate pair, or else the first two characters of an escape.
var jsonEscape = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|\\.`)

// adaptJSON rewrites the parts of a JSON text that YAML 1.1 forbids: tabs as indentation, the escape
// of a slash, and surrogate pairs. It keeps the line numbers, and returns other texts unchanged.
func adaptJSON(text string) string {
	if !json.Valid([]byte(text)) {
		return text
	}
	return jsonEscape.ReplaceAllStringFunc(strings.ReplaceAll(text, "\t", " "), func(escape string) string {
		if escape == `\/` {
			return "/"
		}
		var character string
		if len(escape) == 2 || json.Unmarshal([]byte(`"`+escape+`"`), &character) != nil {
			return escape
		}
		return strings.Trim(strconv.QuoteToASCII(character), `"`)
	})
}
