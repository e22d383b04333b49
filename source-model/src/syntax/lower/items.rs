//! Lowers items: modules, types, traits, impls and functions.

use std::sync::Arc;

use proc_macro2::Span;
use syn::spanned::Spanned;

use crate::base::cfg::CfgExpr;
use crate::base::span::TextRange;
use crate::syntax::ir::{
    AliasDef, Attr, Code, EnumDef, Field, FnDef, Gap, ImplDef, Item, ItemKind, Name, Param,
    SelfParam, StaticDef, StructDef, TraitDef, TypeRef, Variant, Visibility,
};
use crate::syntax::lower::imports::{extern_crate, use_item};
use crate::syntax::lower::lists::exact;
use crate::syntax::lower::ranges::{
    attributes_start, between, range_of, signature_start, tokens_range, visibility_start,
};
use crate::syntax::lower::statics::add_static;
use crate::syntax::lower::types::{self, name_of};
use crate::syntax::lower::{Lowerer, attrs};
use crate::syntax::walk::is_unused;

/// The fields that are common to all items.
#[derive(Clone)]
pub(crate) struct Head {
    name: Name,
    range: TextRange,
    cfg: Option<CfgExpr>,
    attrs: Vec<Attr>,
}

impl Head {
    /// Creates the common fields of an item that ends at `last`. The item's range starts at its
    /// first attribute. Without attributes, it starts at the first modifier in `words`, or else at
    /// `keyword`.
    pub(crate) fn new(
        name: Name,
        written: &[syn::Attribute],
        words: &[Option<Span>],
        keyword: Span,
        last: Span,
    ) -> Head {
        let first = attributes_start(written)
            .or(words.iter().copied().flatten().next())
            .unwrap_or(keyword);
        let range = between(first, last);
        Head::at(name, written, range)
    }

    pub(crate) fn at(name: Name, written: &[syn::Attribute], range: TextRange) -> Head {
        Head {
            name,
            range,
            cfg: attrs::predicate(written),
            attrs: attrs::kept(written),
        }
    }

    pub(crate) fn item(self, kind: ItemKind) -> Item {
        Item {
            name: self.name,
            range: self.range,
            cfg: self.cfg,
            is_public: false,
            visibility: Visibility::Private,
            attrs: self.attrs,
            kind,
        }
    }
}

/// Returns the span of the `default` keyword, which may precede a member of an impl.
fn default_start(word: Option<syn::Token![default]>) -> Option<Span> {
    word.map(|word| word.span)
}

impl Lowerer {
    pub(crate) fn item(&mut self, item: &syn::Item, into: &mut Vec<Item>) {
        let n_before = into.len();
        self.lowered(item, into);
        if let Some(written) = visibility_of(item) {
            into[n_before..]
                .iter_mut()
                .for_each(|item| set_visibility(item, written));
        }
    }

    fn lowered(&mut self, item: &syn::Item, into: &mut Vec<Item>) {
        match item {
            syn::Item::Mod(module) => self.module(module, into),
            syn::Item::Use(import) => into.push(use_item(import)),
            syn::Item::ExternCrate(import) => into.push(extern_crate(import)),
            syn::Item::Struct(def) => into.push(struct_item(def)),
            syn::Item::Union(def) => into.push(union_item(def)),
            syn::Item::Enum(def) => into.push(enum_item(def)),
            syn::Item::Type(def) => into.push(alias_item(def)),
            syn::Item::Trait(def) => into.push(self.trait_item(def)),
            syn::Item::TraitAlias(def) => into.push(trait_alias(def)),
            syn::Item::Impl(def) => into.push(self.impl_item(def)),
            syn::Item::Fn(def) => {
                let words = [
                    visibility_start(&def.vis),
                    default_start(def.modifiers.defaultness),
                ];
                into.push(self.function(&def.attrs, &words, &def.sig, Body::Block(&def.block)));
            }
            syn::Item::Static(def) => {
                let words = [visibility_start(&def.vis)];
                let head = Head::new(
                    name_of(&def.ident),
                    &def.attrs,
                    &words,
                    def.static_token.span,
                    def.semi_token.span,
                );
                add_static(
                    head,
                    types::lower(&def.ty),
                    Some(self.expr(&def.expr)),
                    into,
                );
            }
            syn::Item::Const(def) => {
                let words = [visibility_start(&def.vis)];
                let head = Head::new(
                    name_of(&def.ident),
                    &def.attrs,
                    &words,
                    def.const_token.span,
                    def.semi_token.span,
                );
                into.push(head.item(self.static_kind(&def.ty, Some(&def.expr), true)));
            }
            syn::Item::ForeignMod(block) => self.foreign_items(block, into),
            syn::Item::Macro(call) => self.item_macro(&call.mac, &call.attrs, into),
            syn::Item::Verbatim(tokens) => self.verbatim(tokens),
            _ => {}
        }
    }

    /// Reports an item as not analysed, because `syn` accepts it but has no syntax tree for it.
    /// `macro` declarations are ignored, like `macro_rules!`.
    fn verbatim(&mut self, tokens: &proc_macro2::TokenStream) {
        let is_macro =
            |token| matches!(&token, proc_macro2::TokenTree::Ident(ident) if ident == "macro");
        if tokens.clone().into_iter().any(is_macro) {
            return;
        }
        let reason = "an item form that is not modelled".to_owned();
        self.gaps
            .extend(tokens_range(tokens).map(|range| Gap { range, reason }));
    }

    fn module(&mut self, module: &syn::ItemMod, into: &mut Vec<Item>) {
        let items = module.content.as_ref().map(|(_, items)| self.items(items));
        let last = match (&module.content, &module.semi) {
            (Some((brace, _)), _) => brace.span.close(),
            (None, Some(semi)) => semi.span,
            (None, None) => module.ident.span(),
        };
        let words = [
            visibility_start(&module.vis),
            module.unsafety.map(|word| word.span),
        ];
        let mut head = Head::new(
            name_of(&module.ident),
            &module.attrs,
            &words,
            module.mod_token.span,
            last,
        );

        // A module's file is looked up by the source location of its declaration. The `mod` items
        // that one macro generates only differ in the locations of their names.
        if items.is_none() && self.expander.within.is_some() {
            head.range = range_of(module.ident.span());
        }

        let path = attrs::path_attr(&module.attrs);
        let conditional = attrs::conditional_paths(&module.attrs);
        if items.is_some() || conditional.is_empty() {
            into.push(head.item(ItemKind::Module { items, path }));
            return;
        }
        // Emit one item per path, each with a predicate that excludes the others.
        let mut earlier = Vec::new();
        for (predicate, path) in conditional {
            let own = [earlier.as_slice(), std::slice::from_ref(&predicate)].concat();
            into.push(conditional_module(&head, own, Some(path)));
            earlier.push(CfgExpr::Not(Box::new(predicate)));
        }
        into.push(conditional_module(&head, earlier, path));
    }

    pub(crate) fn static_kind(
        &mut self,
        ty: &syn::Type,
        init: Option<&syn::Expr>,
        is_const: bool,
    ) -> ItemKind {
        let init = init.map(|init| Code::of(&self.expr(init)));
        ItemKind::Static(Arc::new(StaticDef {
            ty: types::lower(ty),
            is_const,
            init,
        }))
    }

    fn function(
        &mut self,
        written: &[syn::Attribute],
        words: &[Option<Span>],
        sig: &syn::Signature,
        body: Body<'_>,
    ) -> Item {
        let last = match body {
            Body::Block(block) => block.brace_token.span.close(),
            Body::Semicolon(semi) => semi,
        };
        let head = Head::new(
            name_of(&sig.ident),
            written,
            words,
            signature_start(sig),
            last,
        );

        let mut def = FnDef {
            generics: types::generics(&sig.generics),
            self_param: None,
            params: Vec::with_capacity(sig.inputs.len()),
            ret: types::return_type(&sig.output),
            is_async: sig.asyncness.is_some(),
            body: None,
            allowed_lints: attrs::allowed_lints(written).collect(),
            name_range: range_of(sig.ident.span()),
        };
        for input in &sig.inputs {
            match input {
                syn::FnArg::Receiver(receiver) => def.self_param = Some(self_param(receiver)),
                syn::FnArg::Typed(typed) => {
                    let pat = self.pat(&typed.pat);
                    def.params.push(Param {
                        pat,
                        ty: types::lower(&typed.ty),
                        is_unused: false,
                    });
                }
            }
        }

        if let Body::Block(block) = body {
            let n_outer = self.allowed_lints.len();
            let block = self.block(block);
            for param in &mut def.params {
                param.is_unused = param
                    .ty
                    .path()
                    .is_some_and(|path| def.generics.declares(path))
                    && is_unused(&param.pat, &block);
            }
            def.body = Some(Code::of(&block));
            def.allowed_lints
                .extend(self.allowed_lints.drain(n_outer..));
        }
        head.item(ItemKind::Fn(Arc::new(def)))
    }

    fn foreign_items(&mut self, block: &syn::ItemForeignMod, into: &mut Vec<Item>) {
        let outer = attrs::predicate(&block.attrs);
        for item in &block.items {
            let mut lowered = match item {
                syn::ForeignItem::Fn(def) => {
                    let words = [visibility_start(&def.vis)];
                    self.function(
                        &def.attrs,
                        &words,
                        &def.sig,
                        Body::Semicolon(def.semi_token.span),
                    )
                }
                syn::ForeignItem::Static(def) => {
                    let words = [visibility_start(&def.vis)];
                    let name = name_of(&def.ident);
                    let head = Head::new(
                        name,
                        &def.attrs,
                        &words,
                        def.static_token.span,
                        def.semi_token.span,
                    );
                    head.item(self.static_kind(&def.ty, None, false))
                }
                _ => continue,
            };

            lowered.cfg = attrs::both(outer.clone(), lowered.cfg);
            into.push(lowered);
        }
    }

    fn trait_item(&mut self, def: &syn::ItemTrait) -> Item {
        let words = [
            visibility_start(&def.vis),
            def.unsafety.map(|word| word.span),
            def.modifiers.auto_token.map(|word| word.span),
        ];
        let last = def.brace_token.span.close();
        let head = Head::new(
            name_of(&def.ident),
            &def.attrs,
            &words,
            def.trait_token.span,
            last,
        );
        let mut items = Vec::with_capacity(def.items.len());
        self.trait_members(&def.items, &mut items);
        let supers = types::bounds(def.supertraits.iter());
        head.item(ItemKind::Trait(Arc::new(TraitDef {
            generics: types::generics(&def.generics),
            supers,
            items,
        })))
    }

    pub(crate) fn trait_members(&mut self, members: &[syn::TraitItem], items: &mut Vec<Item>) {
        for member in members {
            match member {
                syn::TraitItem::Fn(def) => {
                    let end = def
                        .semi_token
                        .map_or_else(|| def.sig.ident.span(), |semi| semi.span);
                    let body = def
                        .default
                        .as_ref()
                        .map_or(Body::Semicolon(end), Body::Block);
                    items.push(self.function(
                        &def.attrs,
                        &[default_start(def.modifiers.defaultness)],
                        &def.sig,
                        body,
                    ));
                }
                syn::TraitItem::Type(def) => {
                    let bounds = types::bounds(def.bounds.iter());
                    let bounded = if bounds.is_empty() {
                        TypeRef::Infer
                    } else {
                        TypeRef::ImplTrait(bounds)
                    };
                    let default = def
                        .default
                        .as_ref()
                        .map_or(bounded, |(_, ty)| types::lower(ty));
                    let head = Head::new(
                        name_of(&def.ident),
                        &def.attrs,
                        &[],
                        def.type_token.span,
                        def.semi_token.span,
                    );
                    items.push(head.item(alias_kind(&def.generics, default)));
                }
                syn::TraitItem::Const(def) => {
                    let head = Head::new(
                        name_of(&def.ident),
                        &def.attrs,
                        &[],
                        def.const_token.span,
                        def.semi_token.span,
                    );
                    items.push(head.item(self.static_kind(
                        &def.ty,
                        def.default.as_ref().map(|(_, value)| value),
                        true,
                    )));
                }
                syn::TraitItem::Macro(call) => self.trait_macro(&call.mac, &call.attrs, items),
                syn::TraitItem::Verbatim(tokens) => self.verbatim(tokens),
                _ => {}
            }
        }
    }

    fn impl_item(&mut self, def: &syn::ItemImpl) -> Item {
        let words = [
            default_start(def.modifiers.defaultness),
            def.unsafety.map(|word| word.span),
        ];
        let head = Head::new(
            "".into(),
            &def.attrs,
            &words,
            def.impl_token.span,
            def.brace_token.span.close(),
        );

        let mut items = Vec::with_capacity(def.items.len());
        self.impl_members(&def.items, &mut items);
        let generics = types::generics(&def.generics);
        if def.trait_.is_none() && !generics.params.is_empty() {
            super::guard_methods::expose_guard_methods(&generics, &mut items);
        }

        head.item(ItemKind::Impl(Arc::new(ImplDef {
            generics,
            of_trait: def.trait_.as_ref().map(|(path, _)| types::lower_path(path)),
            self_ty: types::lower(&def.self_ty),
            items,
        })))
    }

    pub(crate) fn impl_members(&mut self, members: &[syn::ImplItem], items: &mut Vec<Item>) {
        for member in members {
            match member {
                syn::ImplItem::Fn(def) => {
                    let words = [
                        visibility_start(&def.vis),
                        default_start(def.modifiers.defaultness),
                    ];
                    let mut item =
                        self.function(&def.attrs, &words, &def.sig, Body::Block(&def.block));
                    set_visibility(&mut item, &def.vis);
                    items.push(item);
                }
                syn::ImplItem::Type(def) => {
                    let words = [
                        visibility_start(&def.vis),
                        default_start(def.modifiers.defaultness),
                    ];
                    let name = name_of(&def.ident);
                    let head = Head::new(
                        name,
                        &def.attrs,
                        &words,
                        def.type_token.span,
                        def.semi_token.span,
                    );
                    items.push(head.item(alias_kind(&def.generics, types::lower(&def.ty))));
                }
                syn::ImplItem::Const(def) => {
                    let words = [
                        visibility_start(&def.vis),
                        default_start(def.modifiers.defaultness),
                    ];
                    let name = name_of(&def.ident);
                    let head = Head::new(
                        name,
                        &def.attrs,
                        &words,
                        def.const_token.span,
                        def.semi_token.span,
                    );
                    items.push(head.item(self.static_kind(&def.ty, Some(&def.expr), true)));
                }
                syn::ImplItem::Macro(call) => self.impl_macro(&call.mac, &call.attrs, items),
                syn::ImplItem::Verbatim(tokens) => self.verbatim(tokens),
                _ => {}
            }
        }
    }
}

/// Returns the visibility of a type, trait, function, module or import.
fn visibility_of(item: &syn::Item) -> Option<&syn::Visibility> {
    match item {
        syn::Item::Struct(def) => Some(&def.vis),
        syn::Item::Union(def) => Some(&def.vis),
        syn::Item::Enum(def) => Some(&def.vis),
        syn::Item::Trait(def) => Some(&def.vis),
        syn::Item::Fn(def) => Some(&def.vis),
        syn::Item::Mod(def) => Some(&def.vis),
        syn::Item::Use(def) => Some(&def.vis),
        _ => None,
    }
}

fn set_visibility(item: &mut Item, written: &syn::Visibility) {
    item.visibility = visibility(written);
    item.is_public = item.visibility == Visibility::Public;
}

fn visibility(written: &syn::Visibility) -> Visibility {
    match written {
        syn::Visibility::Public(_) => Visibility::Public,
        syn::Visibility::Restricted(to) if to.path.is_ident("super") => Visibility::Super,
        syn::Visibility::Restricted(to) if !to.path.is_ident("self") => Visibility::Crate,
        _ => Visibility::Private,
    }
}

/// The body of a function, or the semicolon that replaces it.
#[derive(Clone, Copy)]
enum Body<'a> {
    Block(&'a syn::Block),
    /// The declaration's last token.
    Semicolon(Span),
}

fn conditional_module(head: &Head, predicates: Vec<CfgExpr>, path: Option<String>) -> Item {
    let mut item = head.clone().item(ItemKind::Module { items: None, path });
    item.cfg = attrs::both(item.cfg, Some(CfgExpr::All(predicates)));
    item
}

fn self_param(receiver: &syn::Receiver) -> SelfParam {
    match &receiver.kind {
        syn::ReceiverKind::Reference(_, _, mutable) => SelfParam {
            by_ref: true,
            mutable: mutable.is_some(),
            ty: None,
        },
        syn::ReceiverKind::Typed(_, ty) => {
            let (by_ref, mutable) = match &**ty {
                syn::Type::Reference(reference) => (true, reference.mutability.is_some()),
                _ => (false, false),
            };
            SelfParam {
                by_ref,
                mutable,
                ty: Some(types::lower(ty)),
            }
        }
        _ => SelfParam {
            by_ref: false,
            mutable: false,
            ty: None,
        },
    }
}

fn struct_item(def: &syn::ItemStruct) -> Item {
    let last = match (&def.semi_token, &def.fields) {
        (Some(semi), _) => semi.span,
        (None, syn::Fields::Named(named)) => named.brace_token.span.close(),
        (None, _) => def.ident.span(),
    };
    let words = [visibility_start(&def.vis)];
    let head = Head::new(
        name_of(&def.ident),
        &def.attrs,
        &words,
        def.struct_token.span,
        last,
    );
    head.item(struct_kind(&def.attrs, &def.generics, def.fields.iter()))
}

fn union_item(def: &syn::ItemUnion) -> Item {
    let words = [visibility_start(&def.vis)];
    let last = def.fields.brace_token.span.close();
    let head = Head::new(
        name_of(&def.ident),
        &def.attrs,
        &words,
        def.union_token.span,
        last,
    );
    head.item(struct_kind(
        &def.attrs,
        &def.generics,
        def.fields.named.iter(),
    ))
}

fn struct_kind(
    written: &[syn::Attribute],
    generics: &syn::Generics,
    members: syn::punctuated::Iter<'_, syn::Field>,
) -> ItemKind {
    let inner = members.clone().flat_map(|field| &field.attrs);
    ItemKind::Struct(Arc::new(StructDef {
        has_derive_options: inner.clone().any(|attr| {
            ["debug", "eq", "hash", "partial_eq"]
                .iter()
                .any(|name| attr.path().is_ident(name))
        }),
        helper_args: attrs::helper_args(written.iter().chain(inner)),
        generics: types::generics(generics),
        fields: fields(members),
    }))
}

fn fields<'a>(fields: impl ExactSizeIterator<Item = &'a syn::Field>) -> Vec<Field> {
    exact(fields.enumerate().map(|(at, one)| field(at, one)))
}

fn field(at: usize, field: &syn::Field) -> Field {
    Field {
        name: field
            .ident
            .as_ref()
            .map_or_else(|| at.to_string().into(), name_of),
        ty: types::lower(&field.ty),
        visibility: visibility(&field.vis),
        cfg: attrs::predicate(&field.attrs),
        range: range_of(field.span()),
    }
}

fn enum_item(def: &syn::ItemEnum) -> Item {
    let words = [visibility_start(&def.vis)];
    let last = def.brace_token.span.close();
    let head = Head::new(
        name_of(&def.ident),
        &def.attrs,
        &words,
        def.enum_token.span,
        last,
    );
    let variant = |variant: &syn::Variant| Variant {
        name: name_of(&variant.ident),
        fields: fields(variant.fields.iter()),
    };
    let variants = exact(def.variants.iter().map(variant));
    let inner = def.variants.iter().flat_map(|variant| {
        variant
            .attrs
            .iter()
            .chain(variant.fields.iter().flat_map(|field| &field.attrs))
    });
    head.item(ItemKind::Enum(Arc::new(EnumDef {
        helper_args: attrs::helper_args(def.attrs.iter().chain(inner)),
        generics: types::generics(&def.generics),
        variants,
    })))
}

fn alias_item(def: &syn::ItemType) -> Item {
    let words = [visibility_start(&def.vis)];
    let head = Head::new(
        name_of(&def.ident),
        &def.attrs,
        &words,
        def.type_token.span,
        def.semi_token.span,
    );
    head.item(alias_kind(&def.generics, types::lower(&def.ty)))
}

fn alias_kind(generics: &syn::Generics, ty: TypeRef) -> ItemKind {
    ItemKind::Alias(Arc::new(AliasDef {
        generics: types::generics(generics),
        ty,
    }))
}

/// Lowers `trait A = B + C;` to a trait with the bounds as supertraits.
fn trait_alias(def: &syn::ItemTraitAlias) -> Item {
    let words = [visibility_start(&def.vis)];
    let head = Head::new(
        name_of(&def.ident),
        &def.attrs,
        &words,
        def.trait_token.span,
        def.semi_token.span,
    );
    let supers = types::bounds(def.bounds.iter());
    let generics = types::generics(&def.generics);
    head.item(ItemKind::Trait(Arc::new(TraitDef {
        generics,
        supers,
        items: Vec::new(),
    })))
}
