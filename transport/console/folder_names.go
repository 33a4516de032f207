package console

import (
	"bytes"
	"html"
	"regexp"
	"strings"

	"signalbox/appliance/archive"
	"signalbox/transport/api/shape"
)

// folderNames has the directory for each name that `folders add` has made up, such as desk.Documents_bd650f. Those of its daemons, root and
// policy are in many fields and sentences of the API, so they are replaced in the finished page.
type folderNames map[string]string

func (v *visit) folderNames() folderNames {
	var folders []shape.Folder
	if v.c.Archive {
		_ = v.get(foldersRoute, &folders) // without them, the page has the API's names
	}
	names := folderNames{}
	for _, f := range folders {
		from, to := archive.Directory(f.From), archive.Directory(f.To)
		names[f.Policy] = f.From.String() + " to " + f.To.String()
		names[from.RootID()], names[from.DaemonName()], names[to.DaemonName()] = from.String(), from.String(), to.String()
		for _, way := range [][2]archive.Directory{{from, to}, {to, from}} {
			names[archive.AutoRouteName(way[0].DaemonName(), way[1].DaemonName())] = way[0].String() + " to " + way[1].String()
		}
	}
	return names
}

// nameOrCode matches what may be such a name, with the root that may follow it, or a command in backticks.
var nameOrCode = regexp.MustCompile("`[^`]*`|" + `[\w.-]*\w(:[\w-]+\.[\w-]+)?`)

func (n folderNames) replace(text string, escape func(string) string) string {
	if len(n) == 0 || !strings.Contains(text, ".") {
		return text
	}
	return nameOrCode.ReplaceAllStringFunc(text, func(word string) string {
		name, _, _ := strings.Cut(word, ":")
		if directory, ok := n[name]; ok {
			return escape(directory)
		}
		return word
	})
}

func (n folderNames) inText(text string) string {
	return n.replace(text, func(s string) string { return s })
}

// inHTML leaves attributes, commands and what a form sends as they are.
func (n folderNames) inHTML(page []byte) []byte {
	if len(n) == 0 {
		return page
	}
	var out bytes.Buffer
	for rest, verbatim := string(page), 0; rest != ""; {
		text, tag, _ := strings.Cut(rest, "<")
		if verbatim == 0 {
			text = n.replace(text, html.EscapeString)
		}
		out.WriteString(text)
		if tag, rest, _ = strings.Cut(tag, ">"); tag == "" {
			break
		}
		out.WriteString("<" + tag + ">")
		switch name, _, _ := strings.Cut(tag, " "); name {
		case "pre", "code", "textarea":
			verbatim++
		case "/pre", "/code", "/textarea":
			verbatim--
		}
	}
	return out.Bytes()
}
