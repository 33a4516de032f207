package redact

import (
	"regexp"
	"testing"

	"signalbox/appliance/kit/rawjson"
)

// The numbers are the published examples of banks and card networks. Those between « and » must be masked, and all else must stay.
func TestCardsIBANsAndCodes(t *testing.T) {
	var r Redactor
	marked := regexp.MustCompile(`«.*?»`)
	for _, example := range []string{
		`pay «DE89370400440532013000», «GB82WEST12345698765432» and «NO9386011117947».`,
		`to «FR14 2004 1010 0505 0001 3M02 606» NOW, «be68-5390-0754-7034» or /accounts/«MT84MALT011000012345MTLCAST001S»/`,
		`iban=«DE89 3704 0044 0532 0130 00» IBAN: «AT61 1904 3002 3457 3201» {'payee_iban': '«DE00123»'}`,
		`«4111111111111111» «5555555555554444» «2223003122003222» «378282246310005» «6011111111111117» «3566002020360505»`,
		`«30569309025904», «6200000000000005», «6205500000000000004» (card «4242-4242-4242-4242»).`,
		`«4242 4242 4242 4242» 12/30 «3782 822463 10005» card_number=«4242 4242 4242 4242» 1000 «4242 4242 4242 4242» 123`,
		`?a=%2Fpay%3Fto%3D«DE89370400440532013000»`,
		`login(pin=«1234», otp='«004711»') {'PIN': «1234», 'otp_code': '«1»'} wrong OTP: «123456» pin: «1234», --pin «1234»`,

		`DE89370400440532013001 DE8937040044053201300 DE893704004405320130001 XX89370400440532013000 xDE89370400440532013000`,
		`4111111111111112 1234567812345670 9111111111111110 411111111111116 41111111111111113 4222222222222`,
		`0.4111111111111111 4111111111111111.5 order-4111111111111111 402-1234567-1234567 1700000000000004`,
		`invalid IBAN: checksum is wrong; invalid OTP: expired; pin: must have 4 digits; pin=None pinned=1 shipping=2 spin: 3`,
	} {
		want := marked.ReplaceAllString(example, Mask)
		for _, in := range []string{unmarked.Replace(example), want} {
			if got := r.Text(in); got != want {
				t.Errorf("\n  in %s\n got %s\nwant %s", in, got, want)
			}
		}
	}

	for example, hasSecretKey := range map[string]bool{
		`[«4111111111111111»,«"DE89370400440532013000"»,1234567812345670,0.4111111111111111]`: false,
		`{"payeeIban":«"DE00123"»,"iban_valid":false,"pinned":1,"mapping":2}`:                 false,
		`{"pin":«1234»,"card_pin":«"1"»,"OTP":«"004711"»,"pin_attempts":3}`:                   true,
	} {
		doc, err := rawjson.Parse([]byte(unmarked.Replace(example)))
		if err != nil {
			t.Fatal(err)
		}
		if got := r.JSON(doc.Root()); got != marked.ReplaceAllString(example, maskLiteral) {
			t.Errorf("%s\ngot %s", example, got)
		}
		if r.HasSecretKey(doc.Root()) != hasSecretKey {
			t.Errorf("%s: want HasSecretKey %t", example, hasSecretKey)
		}
	}
}
