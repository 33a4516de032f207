package admin

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"signalbox/appliance/notify"
	"signalbox/commands/cli"
	"signalbox/transport"
	"signalbox/transport/notifysend"
)

// kindsOfChannels lists the kinds that this binary knows; the command line uses only their names and fields.
func kindsOfChannels() []notify.ChannelKind {
	return append(notifysend.New(notifysend.Options{}).Kinds(), notify.RoomKind())
}

func channelKindNames() (names []string) {
	for _, k := range kindsOfChannels() {
		names = append(names, string(k.Name))
	}
	return names
}

// channelFlags are the settings of a channel: a flag for each field of any kind.
type channelFlags struct {
	set    *pflag.FlagSet
	fields []notify.Field
	kinds  map[string][]string // that have a field, by its name
}

func (f *channelFlags) add(cmd *cobra.Command) {
	f.set, f.kinds = cmd.Flags(), map[string][]string{}
	for _, k := range kindsOfChannels() {
		for _, s := range k.Fields {
			if f.kinds[s.Name] == nil {
				f.fields = append(f.fields, s)
			}
			f.kinds[s.Name] = append(f.kinds[s.Name], string(k.Name))
		}
	}
	for _, s := range f.fields {
		of := strings.Join(f.kinds[s.Name], ", ") + ": "
		switch s.Type {
		case notify.TextField:
			f.set.String(s.Name, "", of+s.Help)
		case notify.NumberField:
			f.set.Int(s.Name, 0, of+s.Help)
		case notify.ListField:
			f.set.StringArray(s.Name, nil, of+s.Help+"; repeatable")
		default:
			f.set.String(s.Name+"-file", "", of+"file with "+s.Help+"; - is stdin")
		}
		if s.Type == notify.URLField {
			f.set.String(s.Name, "", of+s.Help+"; other users of the machine can see arguments, so prefer --"+s.Name+"-file for one with a token")
			cmd.MarkFlagsMutuallyExclusive(s.Name, s.Name+"-file")
		}
	}
}

func (f *channelFlags) given(s notify.Field) bool {
	return f.set.Changed(s.Name) || f.set.Changed(s.Name+"-file")
}

// changed reports whether any of the settings was given.
func (f *channelFlags) changed() bool { return slices.ContainsFunc(f.fields, f.given) }

// toKeep names the stored settings that an update keeps: all that it does not give. One that gives every required setting
// describes the whole channel, as released scripts expect. It keeps only the CA, since a URL alone is such an update.
func (f *channelFlags) toKeep(kind string) (names []string) {
	omitted := slices.DeleteFunc(slices.Clone(f.fields), func(s notify.Field) bool {
		return f.given(s) || !slices.Contains(f.kinds[s.Name], kind)
	})
	isWhole := !slices.ContainsFunc(omitted, notify.Field.IsNeeded)
	for _, s := range omitted {
		if !isWhole || s.Type == notify.DocumentField {
			names = append(names, s.Name)
		}
	}
	return names
}

// settings returns the kind's settings, as the server takes them.
func (f *channelFlags) settings(o *cli.Options, kind string) (_ json.RawMessage, err error) {
	out := map[string]any{}
	for _, s := range f.fields {
		switch {
		case !f.given(s):
		case !slices.Contains(f.kinds[s.Name], kind):
			o.Out.Say("warning: a channel of kind %s has no %s; it is ignored", kind, s.Name)
		case s.Type == notify.NumberField:
			out[s.Name], err = f.set.GetInt(s.Name)
		case s.Type == notify.ListField:
			out[s.Name], err = f.set.GetStringArray(s.Name)
		case f.set.Changed(s.Name):
			out[s.Name], err = f.set.GetString(s.Name)
		default:
			out[s.Name], err = settingFile(o, s, f.set.Lookup(s.Name+"-file").Value.String())
		}
		if err != nil {
			return nil, err
		}
	}
	return transport.EncodeJSON(out)
}

// settingFile reads a document whole, and of anything else the first line.
func settingFile(o *cli.Options, s notify.Field, path string) (string, error) {
	if path == "" {
		return "", nil
	}
	flag := "--" + s.Name + "-file"
	content, err := o.ReadText(flag, path, cli.MaxSecretFile)
	if err != nil || s.Type == notify.DocumentField {
		return content, err
	}
	line, _, _ := strings.Cut(content, "\n")
	if line = strings.TrimSpace(line); line == "" {
		return "", cli.Usagef("%s: the first line is empty", flag)
	}
	return line, nil
}
