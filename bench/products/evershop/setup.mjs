// Creates the tables, an administrator, and a product that can be paid in cash.

const dist = './node_modules/@evershop/evershop/dist';
const { migrate } = await import(`${dist}/bin/lib/bootstrap/migrate.js`);
const { getCoreModules } = await import(`${dist}/bin/lib/loadModules.js`);
const { pool } = await import(`${dist}/lib/postgres/connection.js`);
const { hashPassword } = await import(`${dist}/lib/util/passwordHelper.js`);

await migrate(getCoreModules());
await pool.query("INSERT INTO admin_user (email, password) VALUES ('admin@mail.test', $1)", [
  hashPassword('test-password'),
]);
await pool.query(`
  INSERT INTO setting (name, value) VALUES ('codPaymentStatus', '1');
  INSERT INTO product (sku, price, weight, status, no_shipping_required) VALUES ('book', 9, 0, true, true);
  INSERT INTO product_description (product_description_product_id, name, url_key)
    SELECT product_id, 'Book', sku FROM product WHERE sku = 'book';
  INSERT INTO product_inventory (product_inventory_product_id, qty, manage_stock, stock_availability)
    SELECT product_id, 100, true, true FROM product WHERE sku = 'book'`);
process.exit();
