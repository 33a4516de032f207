package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// page is the man page of a command, in roff. cobra/doc would read the help as Markdown, which drops what stands in angle
// brackets and runs the rows of tables together.
func page(cmd *cobra.Command) string {
	var b strings.Builder
	fmt.Fprintf(&b, ".TH %s 1 \"\" Signalbox \"Signalbox Manual\"\n.nh\n.ad l\n", escape(strings.ToUpper(pageName(cmd))))
	fmt.Fprintf(&b, ".SH NAME\n%s \\- %s\n", escape(pageName(cmd)), escape(cmd.Short))
	fmt.Fprintf(&b, ".SH SYNOPSIS\n%s\n", escape(cmd.UseLine()))
	fmt.Fprintf(&b, ".SH DESCRIPTION\n%s", prose(cmp.Or(cmd.Long, cmd.Short)))
	for _, topic := range cmd.Commands() {
		if topic.IsAdditionalHelpTopicCommand() {
			b.WriteString(".PP\n" + prose(topic.Long))
		}
	}
	if subs := subcommands(cmd); len(subs) > 0 {
		b.WriteString(".SH COMMANDS\n")
		for _, sub := range subs {
			fmt.Fprintf(&b, ".TP\n.BR %s (1)\n%s\n", escape(pageName(sub)), escape(sub.Short))
		}
	}
	if flags := cmd.LocalFlags(); flags.HasAvailableFlags() {
		b.WriteString(".SH OPTIONS\n")
		flags.VisitAll(func(f *pflag.Flag) { b.WriteString(option(f)) })
	}
	if cmd.Example != "" {
		fmt.Fprintf(&b, ".SH EXAMPLES\n.nf\n%s\n.fi\n", escape(cmd.Example))
	}
	if cmd.HasParent() {
		b.WriteString(".SH SEE ALSO\n")
		for parent := cmd.Parent(); parent.HasParent(); parent = parent.Parent() {
			fmt.Fprintf(&b, ".BR %s (1),\n", escape(pageName(parent)))
		}
		fmt.Fprintf(&b, ".BR %s (1)\nfor the options of all commands and the exit codes\n", pageName(cmd.Root()))
	}
	return b.String()
}

func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

func subcommands(cmd *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(cmd.Commands()), func(sub *cobra.Command) bool { return !sub.IsAvailableCommand() })
}

func option(f *pflag.Flag) string {
	if f.Hidden {
		return ""
	}
	name := "--" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	value, usage := pflag.UnquoteUsage(f)
	if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
		usage += " (default " + f.DefValue + ")"
	}
	return fmt.Sprintf(".TP\n\\fB%s\\fR \\fI%s\\fR\n%s\n", escape(name), escape(value), escape(usage))
}

// prose lets the lines of a paragraph flow. One that is indented is a row of a table or an example, and stays a line.
func prose(text string) string {
	var b strings.Builder
	for line := range strings.SplitSeq(text, "\n") {
		switch {
		case line == "":
			b.WriteString(".PP\n")
		case line[0] == ' ':
			b.WriteString(".nf\n" + escape(line) + "\n.fi\n")
		default:
			b.WriteString(escape(line) + "\n")
		}
	}
	return b.String()
}

// plain keeps roff from making typography of what people paste into a shell, and from taking a line for a request.
var plain = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`, "\n.", "\n\\&.")

func escape(text string) string { return plain.Replace("\n" + text)[1:] }
