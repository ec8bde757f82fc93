package main

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"unicode/utf8"
)

// Sizes of the picture, in pixels.
const (
	charWidth  = 8.43
	lineHeight = 19
	margin     = 18
	titleBar   = 34
	columns    = 100 // longer lines are cut
)

// draw renders the lines as an SVG of a terminal, without scripts or embedded fonts.
func draw(lines []line) []byte {
	width, height := int(columns*charWidth)+2*margin, titleBar+2*margin+len(lines)*lineHeight
	var b bytes.Buffer
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img" aria-label="A failover in a terminal">
<rect width="%[1]d" height="%[2]d" rx="9" fill="#16191f"/>
<circle cx="20" cy="17" r="6" fill="#e0605a"/><circle cx="40" cy="17" r="6" fill="#dfb04b"/><circle cx="60" cy="17" r="6" fill="#5bb560"/>
<g font-family="ui-monospace,SFMono-Regular,Menlo,Consolas,'DejaVu Sans Mono',monospace" font-size="14" fill="#c9d1d9" xml:space="preserve">
`, width, height)
	for i, l := range lines {
		prompt, style := "", ""
		if l.typed {
			prompt, style = `<tspan fill="#5bb560">$ </tspan>`, ` font-weight="bold" fill="#ffffff"`
		}
		fmt.Fprintf(&b, `<text x="%d" y="%d"%s>%s`, margin, titleBar+margin+i*lineHeight, style, prompt)
		_ = xml.EscapeText(&b, []byte(cut(l.text))) // writing to a buffer cannot fail
		b.WriteString("</text>\n")
	}
	b.WriteString("</g>\n</svg>\n")
	return b.Bytes()
}

// cut truncates s to the width of the terminal.
func cut(s string) string {
	if utf8.RuneCountInString(s) <= columns-2 {
		return s
	}
	return string([]rune(s)[:columns-3]) + "…"
}
