package cli

import "signalbox/appliance/ops/backup/offsite"

// ShowPeerNotes prints the server's sentences about an agent or a daemon as a paragraph.
func (o *Options) ShowPeerNotes(notes []string) {
	for i, note := range notes {
		if i == 0 {
			o.Out.Text("")
		}
		o.Out.Text("%s", Printable(note))
	}
}

// SayIfReplaced explains, on the server's machine, why what is listed as enabled does not run.
func (o *Options) SayIfReplaced() {
	if o.NamesRemoteServer() {
		return
	}
	if cfg, err := o.LocalConfig(); err == nil {
		if s, _ := offsite.SavedStatus(cfg.DataDir); s.Stopped {
			o.Out.Say("warning: another server has taken over, so this one runs no schedules or policies; see `signalbox status`")
		}
	}
}

// SaySentences prints an explanation. The API repeats the summary among the sentences, so it is left out there.
func (o *Options) SaySentences(summary string, sentences []string) {
	o.Out.Text("%s", o.Out.Prose(OneLine(summary)))
	gap := "\n"
	for _, sentence := range sentences {
		if sentence != summary {
			o.Out.Text("%s%s", gap, o.Out.Prose(OneLine(sentence)))
			gap = ""
		}
	}
}

// Warn tells what the server warned of.
func (o *Options) Warn(warnings []string) {
	for _, w := range warnings {
		o.Out.Say("warning: %s", w)
	}
}
