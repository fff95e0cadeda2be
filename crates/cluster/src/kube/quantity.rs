//! Quantities such as `170Mi` and `3920m` as numbers.

use crate::api::schema::canonical_quantity;
use crate::artifacts::addons::sizes;
use serde_json::Value;

/// A quantity in thousandths; 0 if it is absent or invalid.
pub fn thousandths(quantity: &Value) -> u64 {
    let text = quantity.as_str().map_or_else(|| quantity.to_string(), str::to_owned);
    let amount = canonical_quantity(&text).ok().as_deref().and_then(sizes::thousandths);
    amount.and_then(|amount| amount.try_into().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn quantities_are_read_in_thousandths() {
        let check =
            |quantity: Value, expected: u64| assert_eq!(thousandths(&quantity), expected, "{quantity}");
        check(json!("4"), 4000);
        check(json!(4), 4000);
        check(json!("3920m"), 3920);
        check(json!("2Gi"), 2000 << 30);
        check(json!("0.5Gi"), 500 << 30);
        check(json!("262144k"), 262_144_000_000);
        for invalid in [json!("x"), json!(""), json!("-1"), json!("99999999999Ti"), Value::Null] {
            check(invalid, 0);
        }
    }
}
