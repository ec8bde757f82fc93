package ops

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/api/names"
	"clusd/internal/text/usertext"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// maxSecretFile limits the file that holds a secret, in bytes.
const maxSecretFile = 32 << 10

// ReadSecret returns the text of a file without its last line breaks. The path "-" selects stdin.
func ReadSecret(stdin io.Reader, path string) (string, error) {
	data, err := usertext.Load(stdin, path, maxSecretFile)
	if err != nil {
		return "", err
	}
	text, err := usertext.Decode(data)
	if err != nil {
		return "", usertext.InFile(path, err)
	}
	if text = strings.TrimRight(text, "\n"); text == "" {
		return "", fmt.Errorf("%s: the secret is empty", path)
	}
	return text, nil
}

// Concealed returns the properties of a resource whose values the caller does not get. It returns
// none if the server cannot tell.
func Concealed(c *client.Client, resource string) (list []bulk.Concealed, err error) {
	err = Call(c, control.ListConcealed, bulk.Ref{Class: bulk.ClassResource, Name: resource}, &list)
	return list, IfUnsupported(err, nil)
}

var plainWord = regexp.MustCompile(`^\w[\w.@:-]*$`)

// SecretCommand returns the shell command that sets a secret of a resource or a clone.
func SecretCommand(noun, name, property string) string {
	quoted := func(word string) string {
		if plainWord.MatchString(word) {
			return word
		}
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return fmt.Sprintf("clusctl %s secret set %s %s", noun, quoted(name), quoted(property))
}

// MarkConcealed notes which properties of a resource are secrets. The properties of a closed
// registry key are missing, so a row stands for them.
func MarkConcealed(c *client.Client, resource string, list []client.Property) ([]client.Property, error) {
	concealed, err := Concealed(c, resource)
	for _, s := range concealed {
		at := slices.IndexFunc(list, func(p client.Property) bool { return p.Private == s.Private && names.Equal(p.Name, s.Name) })
		if at >= 0 {
			list[at].Concealed = string(s.Reason)
		} else if s.Reason == bulk.Closed {
			list = append(list, client.Property{Name: "*", Private: true, Syntax: proplist.SyntaxSZ, Concealed: string(s.Reason)})
		}
	}
	return list, err
}
