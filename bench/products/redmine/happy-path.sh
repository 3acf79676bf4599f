# Creates a project and an issue.
set -e
api() { curl -fsS -H "X-Redmine-API-Key: $(cat "$DSYS_DIR/key")" -X "$1" "$URL/$2.json" --json "$3"; }

api POST projects '{"project": {"name": "Shop", "identifier": "shop"}}'
api POST projects/shop/issues '{"issue": {"subject": "The cart is empty"}}'
