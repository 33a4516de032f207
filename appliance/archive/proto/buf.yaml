# released/archive_control.v1.binpb is the schema of the last release, which buf breaking compares with. It is a file of
# the checkout, so that a clone without tags can compare too; make proto-release renews it.
version: v2
modules:
  - path: .
lint:
  use:
    - STANDARD
# Releases need not understand each other, but they read what earlier ones have stored. So a field may go if its number and name
# are reserved.
breaking:
  use:
    - WIRE_JSON
