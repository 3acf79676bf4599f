# Creates the tables, a user and her API token.
set -e
gitea() { env/bin/gitea --config "$DSYS_DIR/app.ini" "$@"; }

gitea migrate
gitea admin user create --username ann --email ann@example.test --password test-only-1
gitea admin user generate-access-token --username ann --scopes all --raw | tail -n 1 >"$DSYS_DIR/token"
