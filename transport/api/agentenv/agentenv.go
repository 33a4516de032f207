// Package agentenv writes the environment that a minted agent connects with, for the command line and the console alike.
package agentenv

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"signalbox/transport/api/shape"
)

// Environment is names and values, in order.
type Environment [][2]string

// Of returns the environment of an agent. An empty serverURL becomes a placeholder.
func Of(serverURL, slug string, m shape.MintedAgent) Environment {
	env := Environment{
		{"Z4J_BRAIN_URL", cmp.Or(serverURL, "https://REPLACE-WITH-THIS-SERVER")},
		{"Z4J_PROJECT_ID", slug},
		{"Z4J_AGENT_ID", m.Agent.ID},
		{"Z4J_TOKEN", m.Token},
		{"Z4J_HMAC_SECRET", m.HMACSecret},
	}
	const longestAgentName = 64 // what the agent software takes; the name here may be longer
	if utf8.RuneCountInString(m.Agent.Name) <= longestAgentName {
		env = append(env, [2]string{"Z4J_AGENT_NAME", m.Agent.Name})
	}
	return env
}

// Shell is the environment as lines for a shell.
func (e Environment) Shell() string { return e.lines("export ") }

// File is the environment as the env file of a unit or a container. What reads such files differs on quotes, so a name that
// would need them is left out; the agent then goes without one.
func (e Environment) File() string { return e.lines("") }

func (e Environment) lines(export string) string {
	var b strings.Builder
	for _, pair := range e {
		value := Quote(pair[1])
		if export == "" && value != pair[1] {
			fmt.Fprintf(&b, "# %s is left out: its value holds characters that readers of env files take differently\n", pair[0])
			continue
		}
		fmt.Fprintf(&b, "%s%s=%s\n", export, pair[0], value)
	}
	b.WriteString("# WebSocket is the default. Behind a proxy that strips Upgrade headers, use long-poll (over https only):\n")
	b.WriteString("# " + export + "Z4J_TRANSPORT=longpoll\n")
	return b.String()
}

// assignment is a line of an env file: a value in either kind of quotes or bare, and perhaps a comment.
var assignment = regexp.MustCompile(`^\s*(?:export\s+)?(\w+)=(?:'([^']*)'|"([^"]*)"|(\S*))(?:\s+#.*)?\s*$`)

// Parse reads what Shell or File wrote and a person may have edited, as "NAME=value". It expands nothing, and passes over lines
// that are no plain assignment.
func Parse(text string) (env []string) {
	for line := range strings.SplitSeq(text, "\n") {
		if m := assignment.FindStringSubmatch(line); m != nil {
			env = append(env, m[1]+"="+m[2]+m[3]+m[4])
		}
	}
	return env
}

// Quote leaves plain words as they are and puts anything else in a shell's single quotes.
func Quote(s string) string {
	if s != "" && strings.Trim(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-./:=@+,") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
