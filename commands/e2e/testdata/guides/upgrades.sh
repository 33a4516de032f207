# shellcheck shell=bash
# The database that 0.2.0 wrote, without its notification channels, whose addresses are not this test's.
umask 077
mkdir signalbox-data
echo 'the-master-secret-of-the-released-fixtures' >signalbox-data/secret.key
gunzip -c "$REPOSITORY/appliance/e2e/testdata/released/schema-31/server.db.gz" >signalbox-data/signalbox.db
python3 -c '
import sqlite3
db = sqlite3.connect("signalbox-data/signalbox.db")
db.executescript("PRAGMA foreign_keys = ON; DELETE FROM notification_channels")
db.close()'

before() {
  case $1 in
  'signalbox status'*) serve ;;
  'signalbox upgrade rollback'*) stop_server ;;
  esac
}
