# Creates a company, a draft of a sale, and a session for the administrator.
import os
from base64 import b64encode
from pathlib import Path

from trytond.pool import Pool
from trytond.transaction import Transaction

pool = Pool("postgres")
pool.init()


def create(model, **values):
    return pool.get(model).create([values])[0]


with Transaction().start("postgres", 1) as transaction:
    euro = create("currency.currency", name="Euro", code="EUR", symbol="€").id
    company = create("company.company", party=create("party.party", name="Shop").id, currency=euro).id
    pool.get("res.user")(1, companies=[company], company=company).save()
    bob = create("party.party", name="Bob").id
    address = create("party.address", party=bob).id
    with transaction.set_context(company=company):
        create("sale.sale", party=bob, invoice_address=address, shipment_address=address)
    session = f"admin:1:{create('ir.session').key}"
    Path(os.environ["DSYS_DIR"], "session").write_bytes(b64encode(session.encode()))
