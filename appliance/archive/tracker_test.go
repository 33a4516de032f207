package archive

import "testing"

func TestTrackerHost(t *testing.T) {
	for text, want := range map[string]string{
		"https://Tracker.Example.org:443/0123passkey/announce":    "tracker.example.org",
		"http://t.example.org?passkey=abc%zz":                     "t.example.org",
		"udp://user:secret@t.example.org:6969":                    "t.example.org",
		"https://0123456789abcdef0123456789.t.example.org/ann":    "t.example.org",
		"https://t.0123456789abcdef0123456789.example.org/ann":    "example.org",
		"http://a-rather-long-name-of-a-tracker.org/announce.php": "a-rather-long-name-of-a-tracker.org",
		"udp://[2001:DB8::1]:80/announce":                         "2001:db8::1",
		"2001:db8::1":                                             "2001:db8::1",
		" example.org. ":                                          "example.org",
		"*.example.org":                                           "example.org",
		"example.org:2710/key/announce":                           "example.org",
		"https:///passkey/announce":                               "",
		"example.org;passkey=abc":                                 "",
		"two words":                                               "",
		"":                                                        "",
	} {
		if got := TrackerHost(text); got != want || TrackerHost(got) != got {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
