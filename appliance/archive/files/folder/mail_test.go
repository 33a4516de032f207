package folder

import "testing"

func TestPassingMail(t *testing.T) {
	for name, want := range map[string]bool{
		"new/1798958018.M1063.desk":                   true,
		"Mail/INBOX/tmp/1798958018_0.1234.desk,U=5":   true,
		".Trash/cur/1798958018.M1.desk:2,S":           true,
		"Mail/.INBOX.Drafts/cur/1798958018.M1.desk:2": true,
		"work/Junk/cur/1798958018.M1.desk:2,":         true,
		".Papierkorb/cur/1798958018.M1.desk:2,S":      true,
		".Entw&APw-rfe/cur/1798958018.M1.desk:2,S":    true,
		"Indésirables/cur/1798958018.M1.desk:2,S":     true,
		"cur/1798958018.M1.desk:2,S":                  false,
		".Archive/cur/1798958018.M1.desk:2,S":         false,
		".Trash/dovecot-uidlist":                      false,
		"drafts/cur/chapter.txt":                      false,
		"new/2026.jpg":                                false,
		"1798958018.M1.desk":                          false,
	} {
		if IsPassingMail(name) != want {
			t.Errorf("%s: want %t", name, want)
		}
	}
}
