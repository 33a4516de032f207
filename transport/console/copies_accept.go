package console

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// acceptContentForm accepts the corrupt files of one copy as edits.
func acceptContentForm(v *visit) (*form, error) {
	var c shape.Content
	if err := v.get(path("copies", v.PathValue("key")), &c); err != nil {
		return nil, err
	}
	f := &form{Title: "Accept these files as edited?", Cancel: v.url("copies", c.Key)}
	i := slices.IndexFunc(c.Copies, func(x shape.Copy) bool { return x.Acceptable && x.DaemonID == v.value("daemon") })
	if i < 0 {
		f.Text = []string{"This copy has no corrupt files that could be edits."}
		return f, nil
	}
	x := c.Copies[i]
	seen := strconv.Itoa(x.RottenFiles)
	f.Verb = "Accept"
	f.Text = []string{count(x.RottenFiles, "file") + " on " + x.Daemon + ": " + clip(2000, strings.Join(x.CorruptFiles(), ", ")) + ".",
		"The bytes have changed, but size and modification time have not. Bit rot does that, and so do some tag editors.",
		"Accept only if you know what changed them. The next refresh replaces them in the other copies, whose versions move to the trash."}
	f.Fields = []field{{Name: "daemon", Kind: "hidden", Value: x.DaemonID}, {Name: "seen", Kind: "hidden", Value: seen}}
	f.Do = func() (*page, error) {
		if v.value("seen") != seen {
			return nil, fault.New(fault.Conflict, "the corrupt files have changed meanwhile; open this form again")
		}
		err := v.call(http.MethodPost, path("copies", c.Key, "accept"), shape.AcceptRequest{Daemon: v.chosenDaemon(), Files: x.RottenFiles}, nil)
		return done(v.url("copies"), "Accepted "+count(x.RottenFiles, "file")+" on "+x.Daemon+"."), err
	}
	return f, nil
}
