package console

import (
	"html/template"
	"regexp"
)

// closingLink ends a notification when server.public_url is not set.
var closingLink = regexp.MustCompile(`\n\[([\w ]+)\]\((` + Prefix + `/[^\s()]+)\)$`)

// fromServer adjusts a message of the server itself: it mentions no user, whatever it quotes, and may link to the console.
func (m *roomMessage) fromServer(text string) {
	m.ForMe = false
	if link := closingLink.FindStringSubmatch(text); link != nil && !m.Automatic {
		m.Text = markdown(text[:len(text)-len(link[0])]) +
			template.HTML(`<p><a href="`+template.HTMLEscapeString(link[2])+`">`+link[1]+`</a></p>`)
	}
}
