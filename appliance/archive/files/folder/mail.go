package folder

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// mailName matches the name of a message in a Maildir, which begins with the time of its delivery.
var mailName = regexp.MustCompile(`^\d{9,10}[._]`)

// passingMailboxes are emptied routinely, by their owner or by the mail program. Dovecot writes names in IMAP's form of UTF-7.
var passingMailboxes = []string{
	"trash", "bin", "deleted items", "deleted messages", "drafts", "junk", "junk e-mail", "junk email", "spam",
	"papierkorb", "gelöschte elemente", "gel&apy-schte elemente", "entwürfe", "entw&apw-rfe", "junk-e-mail", "spamverdacht",
	"corbeille", "brouillons", "indésirables", "ind&aok-sirables",
	"papelera", "borradores", "correo no deseado",
	"cestino", "bozze", "posta indesiderata",
	"lixeira", "lixo", "rascunhos",
	"prullenbak", "concepten", "ongewenste e-mail",
}

// Mail identifies a message in a Maildir. It stays the same when the file moves from new to cur, or gets other flags.
type Mail struct{ Mailbox, Name string }

// MailAt reports whether a path is that of a delivered message.
func MailAt(name string) (m Mail, ok bool) {
	dir := path.Dir(name)
	unique, _, _ := strings.Cut(path.Base(name), ":")
	return Mail{path.Dir(dir), unique}, (path.Base(dir) == "new" || path.Base(dir) == "cur") && mailName.MatchString(unique)
}

// IsPassingMail reports a message in a part of a Maildir that every message leaves again. Its removal is no sign of an accident,
// however many go at once. The path begins with the name of its folder.
func IsPassingMail(name string) bool {
	dir := path.Dir(name)
	mailbox := path.Base(path.Dir(dir))
	mailbox = strings.ToLower(mailbox[strings.LastIndexByte(mailbox, '.')+1:])
	isPassing := path.Base(dir) == "new" || path.Base(dir) == "tmp" || path.Base(dir) == "cur" && slices.Contains(passingMailboxes, mailbox)
	return isPassing && mailName.MatchString(path.Base(name))
}
