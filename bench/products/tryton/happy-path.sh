# Quotes a sale and confirms it, which queues a job. Errors have the status 200, but no result.
set -e
call() {
  curl -fsS -H "Authorization: Session $(cat "$DSYS_DIR/session")" "$URL/postgres/" \
    --json '{"id": 1, "method": "'"$1"'", "params": [[1], {"company": 1}]}' | jq -e '., has("result")'
}

call model.sale.sale.quote
call model.sale.sale.confirm
